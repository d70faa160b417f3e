//go:build real

package conform

// The subjects of each family, by the number in the names of its checks.
var (
	gossipSubjects = map[string]string{
		"1":  "transport",
		"2":  "message types",
		"3":  "MessagePack",
		"4":  "message bodies",
		"5":  "compounds",
		"6":  "compression",
		"7":  "checksums",
		"8":  "encryption",
		"9":  "labels",
		"10": "packet layout",
		"11": "streams",
		"12": "member states",
		"13": "failure detection",
		"14": "broadcasts",
		"15": "periodic push/pulls",
		"16": "joins and leaves",
		"18": "malformed streams",
		"19": "malformed padding",
		"20": "profiles",
	}
	serfSubjects = map[string]string{
		"1":  "protocol versions",
		"2":  "MessagePack",
		"3":  "messages",
		"4":  "tags",
		"5":  "Lamport clocks",
		"6":  "member statuses",
		"7":  "joins and departures",
		"8":  "push/pull state",
		"9":  "user events",
		"10": "queries",
		"11": "internal queries",
		"12": "keys",
		"13": "name conflicts",
		"15": "coalescing",
		"16": "network coordinates",
		"20": "digests",
		"21": "fetches",
		"22": "ages of events",
		"23": "departed members",
		"24": "values",
	}
	rpcSubjects = map[string]string{
		"1": "framing",
		"2": "connections",
		"3": "errors",
		"4": "commands",
		"6": "early commands",
	}
	cliSubjects = map[string]string{
		"1": "flags and exit status",
		"2": "help and version",
		"3": "connecting to the agent",
		"4": "commands",
	}
	agentSubjects = map[string]string{
		"1":  "process",
		"2":  "flags",
		"3":  "configuration",
		"4":  "addresses",
		"5":  "banner",
		"6":  "log",
		"7":  "life cycle and files",
		"8":  "event handlers",
		"10": "telemetry",
	}
)
