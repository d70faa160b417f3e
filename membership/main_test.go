package membership

import (
	"flag"
	"runtime/debug"
	"testing"
)

// TestMain lets the short tests collect garbage less often. Their simulations allocate much and
// keep little, and would spend a fifth of their time on that.
func TestMain(m *testing.M) {
	flag.Parse()
	if testing.Short() {
		debug.SetGCPercent(400)
	}
	m.Run()
}
