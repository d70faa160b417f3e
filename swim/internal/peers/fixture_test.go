package peers

import (
	"fmt"
	"net/netip"

	"serf/swim/internal/table"
	"serf/swim/internal/timer"
)

// info returns the member that gets the index i in newTable.
func info(i int) *table.Info {
	return &table.Info{Name: fmt.Sprint("m", i), Addr: netip.AddrPortFrom(netip.AddrFrom4([4]byte{10, 0, byte(i >> 8), byte(i)}), 1)}
}

// newTable returns a table of alive members. The local one has the index 0.
func newTable(size int) *table.Table { return &newEditor(size).Table }

func newEditor(size int) *table.Editor {
	t := table.New(table.NewInterner(false), *info(0))
	for i := 1; i < size; i++ {
		t.Put(info(i), table.Alive, 1)
	}
	return &t
}

func neverSuspected(uint32) int64 { return timer.Never }
