//go:build real

package interop

import "strings"

// crossCase is a command line that both clients run. Their output must be equal except for the
// named differences.
type crossCase struct {
	args        string // separated by spaces; see clientView.words for placeholders
	differences string // names in intendedDifferences, separated by spaces
}

// crossCases succeed or fail because of their arguments. They run in this order: the keys change
// from KEY1 to KEY2 and back.
var crossCases = []crossCase{
	{"members", "order"},
	{"members -detailed", "order"},
	{"members surplus", "order"},
	{"members -status=alive -tag role=w.b", "order"},
	{"members -name=SEL.* -detailed=false", "order"},
	{"members -role=web", "order"},
	{"members -role=web -format=json", "role order"},
	{"members -name=nope", ""},
	{"members -name=^self$", "order"},
	{"members -name=s(el|x)f", "order"},
	{"members -name=self|other", "order"},
	{"members -name=sel|ther", "order"},
	{"members -name=el|the", ""},
	{"members -name=^sel|^the", "order"},
	{"members -name=lf$|er$", "order"},
	{"members -name=(sel|ther)", ""},
	{"members -name=(?:se|oth)(lf|er)", "order"},
	{"members -name=*", "order"},
	{"members -name=*er", "order"},
	{"members -status=al|x", "order"},
	{"members -tag role=we|x", "order"},
	{"members -tag role=x|b", "order"},
	{"members -tag role=(we|x)", ""},
	{"members -status=alive|failed", "order"},
	{"members -tag role=web|db", "order"},
	{"members -status=al", ""},
	{"members -format=json", "order"},
	{"members -format json -name=nope", ""},
	{"members -format=xml", ""},
	{"members -tag foo", ""},
	{"members -tag foo -format=json", ""},
	{"members -name=[", "expression hint"},
	{"members -name=[ -format=json", "expression hint"},
	{"members -detailed=maybe", "help hint"},

	{"info", "measured statistics"},
	{"info -format=json", "measured statistics"},
	{"info -format=xml", ""},

	{"event deploy", ""},
	{"event deploy v1", ""},
	{"event -coalesce=false deploy v1", ""},
	{"event -coalesce false deploy", ""},
	{"event -- -x", ""},
	{"event", "help hint"},
	{"event a b c", "help hint"},
	{"event deploy -coalesce=false x", "help hint"},
	{"event deploy LONG", ""},

	{"query -timeout=1s up", "order"},
	{"query -timeout=1s up payload", "order"},
	{"query -timeout=1s -no-ack up", "order"},
	{"query -timeout=1s -node OTHER up", "order"},
	{"query -timeout=1s -node nope up", ""},
	{"query -timeout=1s -tag role=^we up", "order"},
	{"query -timeout=1s -tag role=none up", ""},
	{"query -timeout=1s -relay-factor=2 up", "order"},
	{"query -timeout=1s -format=json up", "order"},
	{"query -timeout=1s -format=json -no-ack -tag role=none up", ""},
	{"query -format=xml up", ""},
	{"query -tag foo up", ""},
	{"query -relay-factor=256 up", ""},
	{"query -relay-factor=256 -format=json up", ""},
	{"query -timeout=5 up", "help hint"},
	{"query _serf_foo", ""},
	{"query -format=json _serf_foo", ""},
	{"query up LONGLONG", ""},
	{"query", "help hint"},
	{"query -format=json", "help hint"},

	{"join OTHERBIND", ""},
	{"join -replay OTHERBIND NOWHERE", ""},
	{"join NOWHERE", "error-text"},
	{"join", "help hint"},

	{"tags -set release=1 -delete none", ""},
	{"tags -set a=1,2", ""},
	{"tags -set a=1|2", ""},
	{"members", "pipe order"},
	{"tags -delete release -delete a", ""},
	{"tags -set new", ""},
	{"tags -set y=LONG", ""},
	{"tags", "help hint"},

	{"rtt OTHER", "measured"},
	{"rtt SELF OTHER", "measured"},
	{"rtt nope", "hint"},
	{"rtt", "help hint"},
	{"rtt a b c", "help hint"},

	{"reachability", ""},
	{"reachability -verbose", "order measured"},

	{"keys -list", ""},
	{"keys -install=KEY2", "not-stored"},
	{"keys -use KEY2", "failed-members not-stored"},
	{"keys -remove=KEY2", "error-text order"},
	{"keys -remove=KEY1", "failed-members not-stored"},
	{"keys -use=KEY1", "error-text order"},
	{"keys -install=AAAA", "order hint"},
	{"keys -install=!!", ""},
	{"keys -list surplus", "not-stored"},
	{"keys -install=KEY1", "not-stored"},
	{"keys -use=KEY1", "failed-members not-stored"},
	{"keys -remove=KEY2", "failed-members"},
	{"keys -list -install=x", ""},
	{"keys", "help hint"},
	{"keys -list=false", "help hint"},

	{"force-leave GONE", ""},
	{"force-leave -prune GONE", ""},
	{"force-leave nope", ""},
	{"force-leave a b", "help hint"},
	{"force-leave", "help hint"},

	{"monitor -log-level=FOO", "hint"},

	{"members -name '' -status ''", "order"},
	{"members -tag ''", ""},
	{"members >/dev/full", "lost-output"},
	{"info >/dev/full", "lost-output"},
	{"event '' ''", ""},
	{"event 'two words' 'ünïcode\n' <&- >&1", ""},
	{"query -timeout=1s up 'two words'", "order"},
	{"query -timeout=1s ''", "order"},
	{"query up -timeout=1s", "order"},
	{"tags -set ''", ""},
	{"tags -delete ''", ""},
	{"keys -install ''", "help hint"},
	{"rtt '' ''", "hint"},
	{"force-leave ''", ""},
}

// offlineCases need no agent.
var offlineCases = []crossCase{
	{"version", "version"},
	{"version surplus", "version"},
	{"-v", "version"},
	{"event deploy -v", "version"},
	{"version -h", "version-help"},
	{"keygen", "measured"},
	{"keygen surplus -bogus", "measured"},
	{"", "help"},
	{"help", "help help-command"},
	{"mem", "help hint"},
	{"quantum", "help"},
	{"-h", "help"},
	{"-x leave", "help"},
	{"members -rpc-addr=", ""},
	{"members -rpc-addr=NOWHEREHOST", "default-port"},
	{"agent -retry-max=5x", "help hint"},
	{"agent -bogus", "help hint"},
	{"agent -h", "help"},
	{"agent -bind=NOWHERE -encrypt=abc", "hint"},
	{"agent -bind=NOWHERE -encrypt=AAAA", "hint"},
	{"agent -bind=NOWHERE -tag=a", ""},
	{"agent -bind=NOWHERE -event-handler=member-join,foo=x", "hint"},
	{"agent -bind=NOWHERE -log-level=x", ""},
	{"agent -bind=NOWHERE -profile=x", ""},
	{"agent -bind=NOWHERE -protocol=1", ""},
	{"agent -bind=NOWHERE -protocol=9", ""},
	{"agent -bind=NOWHERE -retry-interval=5", "hint"},
	{"agent -bind=NOWHERE -config-file=/nowhere", ""},
	{"agent -bind=NOWHERE -config-dir=/nowhere", ""},
	{"agent -bind=NOWHERE -keyring-file=/nowhere", "hint"},
	{"agent -bind=NOWHERE -snapshot=/nowhere/snapshot", ""},
	{"agent -iface=nowhere", ""},
}

// connecting are command lines for all commands that connect to an agent. In JSON are those that
// have it on both sides.
var connecting = []string{
	"event x", "force-leave x", "info", "info -format=json", "join x", "keys -list", "keys -install=KEY1", "keys -use=KEY1",
	"keys -remove=KEY1", "leave", "members", "members -format=json", "monitor", "query x", "query -format=json x", "reachability",
	"rtt x", "rtt x y", "tags -set a=b",
}

// withFlag returns the command lines in connecting with a flag after the command.
func withFlag(flag, differences string) []crossCase {
	cases := make([]crossCase, len(connecting))
	for i, line := range connecting {
		command, rest, _ := strings.Cut(line, " ")
		cases[i] = crossCase{strings.Join([]string{command, flag, rest}, " "), differences}
	}
	return cases
}
