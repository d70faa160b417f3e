//go:build !unix && !windows

package main

import "os"

// terminalColumns returns 0, because the width of a terminal is not known on this system.
func terminalColumns(*os.File) int { return 0 }
