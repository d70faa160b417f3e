package procgroup

import (
	"os/exec"
	"strings"
)

// SyntaxTest returns a command that lets /bin/sh parse script without running it. The script must
// not be an argument: old versions of dash and BusyBox ignore -n together with -c.
func SyntaxTest(script string) *exec.Cmd {
	cmd := exec.Command("/bin/sh", "-n")
	cmd.Stdin = strings.NewReader(script)
	return cmd
}
