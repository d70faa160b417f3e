package procgroup

// Children returns the IDs of the running children of any process.
func Children(parent int) (pids []int, _ error) {
	for _, pid := range allIDs() {
		// The group does not matter here. In a container it is often that of the first process.
		if p, _ := readProcess(pid); p.parent == parent && !p.exited {
			pids = append(pids, pid)
		}
	}
	return pids, nil
}
