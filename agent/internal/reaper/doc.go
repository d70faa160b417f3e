// Package reaper reaps orphans. They become children of this process if it is process 1 of a
// container. A caller that needs the exit status of a command uses Start and Waited. Other code
// that starts processes must work without their exit status.
package reaper
