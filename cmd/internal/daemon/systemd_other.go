//go:build !linux

package daemon

import "os"

func monotonicMicroseconds() int64 { return 0 }

func deviceAndInode(os.FileInfo) string { return "" }
