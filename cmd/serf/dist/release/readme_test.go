//go:build real

package main

import (
	"fmt"
	"regexp"
	"testing"

	"serf/sim/testutil"
)

// libraryProgram starts a member with the call of the README.
const libraryProgram = `package main

import (
	"fmt"

	"%s/agent"
)

func main() {
	a, err := %s
	if err != nil {
		panic(err)
	}
	defer a.Shutdown()
	fmt.Println(len(a.Members()), "member")
}
`

// tryPartsOfReadme runs the command or call that the README has for each part of the project. clone
// has been built, module is its path, and shell runs each script in a new network namespace.
func tryPartsOfReadme(t *testing.T, clone, module string, shell func(script string)) {
	t.Helper()
	rows := regexp.MustCompile("(?m)^\\| \\[([^]]+)\\].* \\| `(.+)` \\|$").FindAllStringSubmatch(readExample(t, root+"/README.md"), -1)
	if len(rows) != 4 {
		t.Fatalf("got the parts %q, want agent, library, simulator and conformance tests", rows)
	}
	for _, row := range rows {
		script := "cd " + clone + "; ip link set lo up\n"
		switch part, command := row[1], row[2]; part {
		case "Agent":
			script += command + ` & trap "kill $!" EXIT
				timeout 60 sh -c 'until bin/serf members | grep alive; do sleep 0.1; done'`
		case "Library":
			testutil.WriteFile(t, clone+"/bin/member.go", fmt.Sprintf(libraryProgram, module, command))
			script += `ip link add eth0 type veth peer name eth1; ip address add 10.0.0.5/24 dev eth0
				ip link set eth0 up; ip link set eth1 up
				go run bin/member.go | grep -x "1 member"`
		case "Simulator":
			script += command + ` | grep "^until the last recipient has it .*s$"`
		case "Conformance tests":
			// One section shows that the command works. The suite conform runs all of them.
			script += "SECTION=pings " + command
		default:
			t.Fatalf("the part %q has no test", part)
		}
		shell(script)
	}
}
