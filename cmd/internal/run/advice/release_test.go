package advice

import (
	"strings"
	"testing"
)

func TestCommandsForThisComputerNameItsProgram(t *testing.T) {
	call := Call{Program: "my clone/bin/serf"}
	r := Release{Call: call, Service: "http", Version: "help"}
	commands := []Command{r.release(RollBack, "v1"), call.doctor(), Run{Call: call}.stop(RollBack, []string{"web1"})}
	for _, line := range r.GuessHints() {
		commands = append(commands, line.Commands()...)
	}
	for _, c := range commands {
		if want := "'my clone/bin/serf' "; !strings.HasPrefix(c.String(), want) {
			t.Errorf("got %s, want a command that begins with %s", c, want)
		}
	}
}
