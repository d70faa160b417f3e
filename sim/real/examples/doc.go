// Package examples finds the configurations in the manual and in the files of the packages. It
// starts, reloads and stops an agent with each of them, and starts it again. It also runs the
// program on the library's page. The tests need root.
package examples
