//go:build real

package examples

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"serf/sim/testutil"
)

const root = "../../../"

// example is a command that starts an agent.
type example struct {
	page    string
	command string
	config  string // a file for /etc/serf; may be empty
}

// serviceCommand is how the examples of files are started.
const serviceCommand = "serf agent -config-dir=/etc/serf"

// findExamples searches all that users read or install.
func findExamples(t *testing.T) (examples []example) {
	keys := testutil.ConfigKeys(t, root)
	for _, top := range []string{"README.md", "docs", "cmd/serf/dist"} {
		testutil.Require(t, filepath.WalkDir(root+top, func(path string, entry fs.DirEntry, err error) error {
			switch {
			case err != nil:
				return err
			case entry.IsDir() && slices.Contains([]string{"internals", "deb", "release", "testdata"}, entry.Name()):
				return fs.SkipDir
			case entry.IsDir() || strings.HasSuffix(path, ".go") || strings.HasSuffix(path, ".py") || strings.HasSuffix(path, ".dashboard.json"):
				return nil
			}
			content, err := os.ReadFile(path)
			page, text := strings.TrimPrefix(path, root), plainText.Replace(string(content))
			for _, config := range testutil.ConfigsIn(t, page, text, keys) {
				examples = append(examples, example{page, serviceCommand, config})
			}
			for _, command := range commandsIn(text) {
				examples = append(examples, example{page, command, ""})
			}
			return err
		}))
	}
	return examples
}

// plainText joins continued lines and the arguments of launchd, and removes an escape of roff.
var plainText = strings.NewReplacer("\\\n", "", "</string>\n\t\t<string>", " ", `\-`, "-")

var (
	// agentCommand matches a command on a line of its own, in a sentence, or in a service file.
	agentCommand = regexp.MustCompile("(?m)(?:^\\s*(?:\\$ )?|`|ExecStart=|<string>|command_args=.* )((?:SERF_\\w+=\\S+ )*)" +
		"(?:[./\\w]*serf|\\$procname) agent((?: +-[^`\n]*?)?)(?: >\\S+)?(?: &|`|</string>|\"$|$)")
	// variable matches a variable in the file of a container.
	variable = regexp.MustCompile(`(?m)^ *(?:- \{name: )?(SERF_AGENT_\w+)(?::|, value:) ("[^"]*"|[^\s}]+)`)
	// noStart matches the flags with which no agent starts.
	noStart = regexp.MustCompile(` -(validate|print-config|h|help)\b`)
)

// commandsIn returns the commands of text that start an agent with some setting.
func commandsIn(text string) (commands []string) {
	for _, m := range agentCommand.FindAllStringSubmatch(text, -1) {
		if m[1]+m[2] != "" && !noStart.MatchString(m[2]) {
			commands = append(commands, m[1]+"serf agent"+m[2])
		}
	}
	var variables string
	for _, m := range variable.FindAllStringSubmatch(text, -1) {
		variables += fmt.Sprintf("%s=%s ", m[1], strings.ReplaceAll(m[2], "$(HOST_IP)", hostAddr))
	}
	if variables != "" {
		commands = append(commands, variables+serviceCommand)
	}
	return commands
}

func TestEachFormOfAnExampleIsFound(t *testing.T) {
	examples := findExamples(t)
	for _, want := range [][2]string{
		{"docs/load-balancers.md", `"checks"`}, {"docs/windows.md", `ProgramData`}, {"docs/install.md", `/var/lib/serf/keyring`},
		{"docs/operations.md", `"tags_file"`}, {"docs/joining.md", "-discover"}, {"docs/events.md", "query:uptime"},
		{"docs/tutorial.md", "-config-dir=conf"}, {"docs/reference/configuration.md", "SERF_AGENT_TAGS"},
		{"docs/examples/compose.yaml", "RETRY_JOIN"}, {"docs/examples/kubernetes.yaml", "BIND"},
		{"cmd/serf/dist/README.md", "-node=two"}, {"cmd/serf/dist/serf-handlers.7", "member-failed"},
		{"cmd/serf/dist/serf.json.example", "profile"}, {"cmd/serf/dist/defaults.json", "snapshot_path"},
		{"cmd/serf/dist/serf.service", "defaults.json"}, {"cmd/serf/dist/serf.plist", "defaults.json"},
		{"cmd/serf/dist/serf.rc", "defaults.json"}, {"cmd/serf/dist/debian.conf", "/etc/serf"},
	} {
		if !slices.ContainsFunc(examples, func(e example) bool { return e.page == want[0] && strings.Contains(e.command+e.config, want[1]) }) {
			t.Errorf("found no example with %s in %s", want[1], want[0])
		}
	}
}
