//go:build !unix

package file

import "os"

// tryLock does nothing. Windows does not remove an open file, so a temporary file needs no lock.
func tryLock(*os.File) bool { return true }

func isLocked(string) bool { return false }
