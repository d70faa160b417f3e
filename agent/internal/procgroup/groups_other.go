//go:build unix && !linux

package procgroup

func groups(session int) []int { return leadingGroup(session) }

func innerSessions(int) []int { return nil }
