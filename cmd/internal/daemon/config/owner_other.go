//go:build !unix

package config

import "io/fs"

func owner(fs.FileInfo) int { return 0 }
