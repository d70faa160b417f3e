// Package examples finds the configurations in the manual and in the files of the packages. It
// starts, reloads and stops an agent with each of them, and starts it again. The tests need root.
package examples
