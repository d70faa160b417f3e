// Package planted switches one mutation on, or records which mutations a test reaches.
package planted

import (
	"cmp"
	"encoding/binary"
	"os"
	"path/filepath"
	"strconv"
)

var (
	active int      // 0 is none
	record *os.File // receives the IDs that are reached
	// Goroutines share these without a lock. At worst an ID is recorded twice.
	seen    [1 << 20]bool
	encoded [1 << 20][4]byte
)

// The settings are in a folder above the program, because test scripts start copies of it with
// another environment.
func init() {
	dir, _ := os.Executable()
	for ; dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		if text, err := os.ReadFile(filepath.Join(dir, "mutation")); err == nil {
			active, _ = strconv.Atoi(string(text))
			record, _ = os.OpenFile(filepath.Join(dir, "reached"), os.O_WRONLY|os.O_APPEND, 0)
			return
		}
	}
}

// On reports whether a mutation is switched on. Call it only where that makes a difference.
func On(id int) bool { return !seen[id] && reach(id) }

//go:noinline
func reach(id int) bool {
	if id == active {
		return true
	}
	seen[id] = true
	if active == 0 {
		binary.LittleEndian.PutUint32(encoded[id][:], uint32(id))
		record.Write(encoded[id][:])
	}
	return false
}

// Bound_min is min. Mutation id makes it max, and the following ones each drop an argument.
func Bound_min[T cmp.Ordered](id int, values ...T) T { return bound(id, false, values) }

// Bound_max is max. Mutation id makes it min, and the following ones each drop an argument.
func Bound_max[T cmp.Ordered](id int, values ...T) T { return bound(id, true, values) }

func bound[T cmp.Ordered](id int, largest bool, values []T) T {
	right := extreme(largest, values, -1)
	if v := extreme(!largest, values, -1); v != right && On(id) {
		return v
	}
	for i := range values {
		if v := extreme(largest, values, i); v != right && On(id+1+i) {
			return v
		}
	}
	return right
}

func extreme[T cmp.Ordered](largest bool, values []T, without int) T {
	result := values[0]
	if without == 0 {
		result = values[1]
	}
	for i, v := range values {
		switch {
		case i == without:
		case largest:
			result = max(result, v)
		default:
			result = min(result, v)
		}
	}
	return result
}
