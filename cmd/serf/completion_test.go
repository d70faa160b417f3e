package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/urfave/cli/v2"

	"serf/sim/testutil"
)

// fakeSerf is a shell function that lists members. Their names have spaces, like the file below.
const fakeSerf = "serf() { [[ \"$1 $2\" == 'members -columns=name' ]] && printf '%s\\n' 'web 1' web2 'd b'; }\n"

// TestBashCompletes lets bash read the script and prints the suggestions at the end of each line.
func TestBashCompletes(t *testing.T) {
	testutil.NeedPrograms(t, "bash")
	script, _, status := runOn("", false, "completion", "bash")
	if status != 0 {
		t.Fatalf("exit status %d: %s", status, script)
	}
	dir := t.TempDir()
	for _, name := range []string{"my conf.json", "other.json"} {
		if err := os.WriteFile(filepath.Join(dir, name), nil, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for _, tt := range []struct {
		words string // as bash splits them, the last one to be completed; "|" separates them
		want  string // separated by "|"
	}{
		{"serf|mem", "members"},
		{"serf|r", "reachability|release|render|rtt|run"},
		{"serf|--", "--help|--version"},
		{"serf|members|-de", "-detailed"},
		{"serf|members|--for", "--format"},
		{"serf|members|-format|=|", "text|json"},
		{"serf|members|-format|=|j", "json"},
		{"serf|members|-format|j", "json"},
		{"serf|members|-detailed|-sta", "-status"},
		{"serf|members|-name|x|-rpc-ad", "-rpc-addr"},
		{"serf|agent|-profile|=|l", "lan|local"},
		{"serf|agent|--log-level|=|w", "warn"},
		{"serf|agent|-config-file|=|my", "my conf.json"},
		{"serf|agent|-config-file|o", "other.json"},
		{"serf|force-leave|", `web\ 1|web2|d\ b`},
		{"serf|force-leave|-pr", "-prune"},
		{"serf|prune|-dr", "-dry-run"},
		{"serf|prune|-dry-run|_serf_mem", "_serf_members"},
		{"serf|rtt|web2|d", `d\ b`},
		{"serf|rtt|web\\ ", `web\ 1`},
		{"serf|query|-node|=|web", `web\ 1|web2`},
		{"serf|completion|", "bash|zsh|fish"},
		{"serf|event|name", ""},
		{"serf|nonsense|", ""},
	} {
		words := strings.Split(tt.words, "|")
		for i, w := range words {
			words[i] = quoted(w)
		}
		code := fmt.Sprintf("%s\n%s\nCOMP_WORDS=(%s)\nCOMP_CWORD=%d\n_serf\nIFS='|'\nprintf %%s \"${COMPREPLY[*]}\"\n",
			script, fakeSerf, strings.Join(words, " "), len(words)-1)
		cmd := exec.Command("bash", "--norc", "-c", code)
		cmd.Dir = dir
		out, err := cmd.CombinedOutput()
		if err != nil {
			t.Fatalf("%s: %v\n%s", tt.words, err, out)
		}
		if got := string(out); got != tt.want {
			t.Errorf("%s: got %s, want %s", tt.words, got, tt.want)
		}
	}
}

// TestFishCompletes asks fish for its suggestions, which have one line each.
func TestFishCompletes(t *testing.T) {
	testutil.NeedPrograms(t, "fish")
	script, _, _ := runOn("", false, "completion", "fish")
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "my conf.json"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	const members = "function serf; printf '%s\\n' 'web 1' 'd b'; end\n"
	for _, tt := range []struct{ line, want string }{
		{"serf force-leave ", "d b\nweb 1\n"},
		{"serf rtt x d", "d b\n"},
		{"serf agent -config-file my", "my conf.json\n"},
		{"serf completion z", "zsh\n"},
	} {
		cmd := exec.Command("fish", "--no-config", "-c", script+members+"complete -C "+quoted(tt.line))
		cmd.Dir = dir
		if out, err := cmd.CombinedOutput(); err != nil || string(out) != tt.want {
			t.Errorf("%s: got %q, %v, want %q", tt.line, out, err, tt.want)
		}
	}
}

// zshComplete types the lines into an interactive zsh, presses the tab key after each, and prints
// the results. Its arguments are a directory and the lines.
const zshComplete = `
zmodload zsh/zpty
zpty -b shell 'zsh -f -i'
zpty -w shell "PS1= fpath=(${(q)1} \$fpath); autoload -Uz compinit; compinit -u -D; $SETUP"
zpty -w shell 'bindkey "^I" complete-word; show() { print -r -- "<$BUFFER>"; BUFFER= }; zle -N show; bindkey "^X" show; print rea""dy'
zpty -r shell output '*ready*' || exit 1
for line in "${@:2}"; do
    zpty -w -n shell "$line"$'\t\x18'
    zpty -r shell output $'*<serf *>\r*' || exit 1
    print -r -- ${${output##*<}%%>*}
done
zpty -d shell
`

// TestZshCompletes needs a terminal, which the script above creates.
func TestZshCompletes(t *testing.T) {
	t.Parallel() // it takes seconds, but little processor time
	testutil.NeedPrograms(t, "zsh")
	if out, err := exec.Command("zsh", "-f", "-c", "zmodload zsh/zpty; zpty probe echo; zpty -r probe line; true").CombinedOutput(); err != nil || len(out) > 0 {
		testutil.NeedFeature(t, "terminals for zsh's zpty", errors.Join(err, errors.New(string(out))))
	}
	script, _, _ := runOn("", false, "completion", "zsh")
	dir := t.TempDir()
	for name, content := range map[string]string{"_serf": script, "my conf.json": ""} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	lines := []string{
		"serf mem", "serf force-leave d", "serf rtt web2 d", "serf query -node=d",
		"serf agent -config-file=my", "serf agent -config-file my", "serf members -status=al", "serf prune -dry-run dirna",
	}
	want := []string{
		"serf members ", `serf force-leave d\ b `, `serf rtt web2 d\ b `, `serf query -node=d\ b `,
		`serf agent -config-file=my\ conf.json `, `serf agent -config-file my\ conf.json `, "serf members -status=alive ",
		"serf prune -dry-run dirname ",
	}
	ctx, cancel := context.WithTimeout(t.Context(), testTimeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, "zsh", append([]string{"-f", "-c", zshComplete, "zsh", dir}, lines...)...)
	cmd.WaitDelay = testTimeout
	cmd.Dir, cmd.Env = dir, append(os.Environ(), "TERM=dumb", "SETUP="+strings.TrimSpace(fakeSerf))
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	if got := strings.Split(strings.TrimSuffix(string(out), "\n"), "\n"); !slices.Equal(got, want) {
		t.Errorf("got  %q\nwant %q", got, want)
	}
}

// TestEveryFlagIsDocumented looks for each command and flag in each kind of script, in the manual
// and in the help for programs.
func TestEveryFlagIsDocumented(t *testing.T) {
	if testutil.HasRaceDetector() {
		testutil.Slow(t)
	}
	commands := visible((&program{}).commands())
	pages, zsh, fish := manPages(commands, "2025-05-20"), zshCompletion(commands), fishCompletion(commands)
	for _, c := range commands {
		page := pages["serf-"+c.Name+".1"]
		if !strings.Contains(pages["serf.1"], roff("serf-"+c.Name)) || !strings.HasPrefix(page, ".TH SERF-"+strings.ToUpper(c.Name)+" 1 ") {
			t.Errorf("%s is not in the manual", c.Name)
		}
		for _, f := range c.Flags {
			name := f.Names()[0]
			if !strings.Contains(page, "\n.B "+roff(flagLabel(f.(cli.DocGenerationFlag)))+"\n") {
				t.Errorf("serf %s -%s is not in the manual", c.Name, name)
			}
			if !strings.Contains(zsh, "-"+name) || !strings.Contains(fish, " -o "+name+" ") {
				t.Errorf("serf %s -%s is not completed", c.Name, name)
			}
			if f.(cli.DocGenerationFlag).GetUsage() == "" {
				t.Errorf("serf %s -%s is not described", c.Name, name)
			}
		}
	}
	if got := len(describe(commands)); got != len(commands) {
		t.Errorf("%d commands are described for programs, want %d", got, len(commands))
	}
}

// TestCompletedValuesBelongToFlags finds flags in the table of values that no longer exist.
func TestCompletedValuesBelongToFlags(t *testing.T) {
	for name := range flagValues {
		if !slices.ContainsFunc((&program{}).commands(), func(c *cli.Command) bool {
			return slices.ContainsFunc(c.Flags, func(f cli.Flag) bool { return f.Names()[0] == name && takesValue(f) })
		}) {
			t.Errorf("no command has the flag -%s", name)
		}
	}
}

func TestManualEscapesRoffRequests(t *testing.T) {
	for in, want := range map[string]string{".x": `\&.x`, "'x": `\&'x`, `a-b\c`: `a\-b\ec`} {
		if got := roff(in); got != want {
			t.Errorf("%q: got %q, want %q", in, got, want)
		}
	}
}
