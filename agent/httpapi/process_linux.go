package httpapi

import (
	"os"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// ticksPerSecond is the unit of times in /proc. Linux fixes it for all programs.
const ticksPerSecond = 100

// readProcess reads /proc.
func readProcess() (p process, ok bool) {
	stat, err := os.ReadFile("/proc/self/stat")
	if err != nil {
		return p, false
	}
	// The name of the program, field 2, is in parentheses and can contain anything.
	fields := strings.Fields(string(stat[strings.LastIndexByte(string(stat), ')')+1:]))
	if len(fields) < 22 {
		return p, false
	}
	field := func(n int) float64 { // as numbered in proc(5)
		v, _ := strconv.ParseFloat(fields[n-3], 64)
		return v
	}
	p.cpuSeconds = (field(14) + field(15)) / ticksPerSecond
	p.virtualBytes = field(23)
	p.residentBytes = field(24) * float64(os.Getpagesize())
	if boot := bootSeconds(); boot > 0 {
		p.startSeconds = boot + field(22)/ticksPerSecond
	}
	if list, err := os.ReadDir("/proc/self/fd"); err == nil {
		p.descriptors = float64(len(list) - 1) // one of them reads the directory
	}
	var limit unix.Rlimit
	if unix.Getrlimit(unix.RLIMIT_NOFILE, &limit) == nil {
		p.descriptorsMax = float64(limit.Cur)
	}
	return p, true
}

// bootSeconds returns the time of the last boot, or 0 if /proc/stat is hidden, as by systemd's
// ProcSubset=pid.
func bootSeconds() float64 {
	stat, err := os.ReadFile("/proc/stat")
	if err != nil {
		return 0
	}
	_, rest, _ := strings.Cut(string(stat), "\nbtime ")
	text, _, _ := strings.Cut(rest, "\n")
	v, _ := strconv.ParseFloat(text, 64)
	return v
}
