//go:build unix && !linux

package procgroup

func groups(session int) []int { return leadingGroup(session) }
