//go:build !unix

package sshsig

import "io/fs"

func owner(fs.FileInfo) int { return 0 }
