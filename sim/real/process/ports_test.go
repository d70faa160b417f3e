//go:build real

package process

import (
	"net/netip"
	"os/exec"
	"sync"
	"testing"
)

func TestPortsStayFreeWhileProcessesStart(t *testing.T) {
	ip := LoopbackSubnet(t) + ".1"
	var starts sync.WaitGroup
	t.Cleanup(starts.Wait)
	for range 4 {
		starts.Go(func() {
			for t.Context().Err() == nil {
				_ = exec.Command("true").Run()
			}
		})
	}
	for range 300 {
		free, err := FreeAddresses(ip, 10)
		must(t, err)
		port := int(netip.MustParseAddrPort(free[0]).Port())
		must(t, ProbePorts(ip, port, port))
	}
}
