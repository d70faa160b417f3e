//go:build real

package conform

// difference describes why a binary fails a check.
type difference struct {
	why    string
	timing bool // passes now and then
}

// knownLists holds the known differences by value of the flag -known. A check on the list that
// passes is an error, so that the list stays correct.
var knownLists = map[string]map[string]difference{
	"":       nil,
	"ours":   ours,
	"debian": debian,
}

// ours lists the intended differences of this project.
var ours = map[string]difference{
	"TestCLI/2/help-command-is-127":              {why: "help is a command"},
	"TestCLI/2/help-with-argument-is-127":        {why: "help is a command"},
	"TestSerf/6.3/dead-without-intent-is-failed": {why: "a dead message from the member itself means that it has left, even without a leave intent"},
}
