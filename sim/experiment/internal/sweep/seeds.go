package sweep

import (
	"fmt"
	"strconv"
	"strings"
)

// seedsMax is the maximum number of random seeds in one call.
const seedsMax = 1 << 32

// ParseSeeds parses one random seed, such as "3", or an inclusive range, such as "1..200".
func ParseSeeds(s string) (from, to uint64, err error) {
	a, b, ranged := strings.Cut(s, "..")
	if !ranged {
		b = a
	}
	from, err = strconv.ParseUint(a, 10, 64)
	if err == nil {
		to, err = strconv.ParseUint(b, 10, 64)
	}
	if err != nil || to < from || to-from >= seedsMax {
		return 0, 0, fmt.Errorf("invalid seeds %q: want a number or range, such as 7 or 1..200", s)
	}
	return from, to, nil
}
