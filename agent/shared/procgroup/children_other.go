//go:build !linux

package procgroup

import (
	"fmt"
	"os/exec"
	"strings"
)

// Children returns the IDs of the children of any process. It needs the program ps.
func Children(parent int) (pids []int, _ error) {
	table, err := exec.Command("ps", "-A", "-o", "pid=", "-o", "ppid=").Output()
	if err != nil {
		return nil, fmt.Errorf("ps: %w", err)
	}
	for line := range strings.Lines(string(table)) {
		var pid, ppid int
		_, err := fmt.Sscan(line, &pid, &ppid)
		if err == nil && ppid == parent {
			pids = append(pids, pid)
		}
	}
	return pids, nil
}
