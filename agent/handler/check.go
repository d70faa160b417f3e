package handler

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path"
	"runtime"
	"slices"
	"strings"
	"unicode"
)

// shellSyntax has the characters with which the shell may change the meaning of a word.
const shellSyntax = "$`*?[]{}()<>|&;'\"\\~=#!"

// Check returns an error if the program at the beginning of the script cannot run now, or the one
// that timeout, flock or sudo would start there. It checks only file paths and mistyped filters,
// because other scripts may use any feature of the shell.
func (h Handler) Check() error {
	words := strings.Fields(h.Script)
	if len(words) > 0 && isMistypedFilter(words[0]) {
		return fmt.Errorf("event handler '%s' cannot be run: a filter begins with user:, query:, run: or release:, in lower case and without a space", words[0])
	}
	if runtime.GOOS == "windows" {
		return checkForCmd(h.Script)
	}
	if i := slices.IndexFunc(words, func(word string) bool { return strings.ContainsAny(word, shellSyntax) }); i >= 0 {
		words = words[:i]
	}
	for isRoot := false; len(words) > 0; words = wrappedCommand(words) {
		// Under sudo, the rights and the PATH are those of another user.
		err := checkProgram(words[0])
		if err != nil && (!isRoot || (path.IsAbs(words[0]) && errors.Is(err, fs.ErrNotExist))) {
			return err
		}
		isRoot = isRoot || path.Base(words[0]) == "sudo"
	}
	return nil
}

// wrapper describes the arguments of a program that starts another one.
type wrapper struct {
	switches, options string // without and with a value
	operands          int    // before the command
}

// wrappers are the programs that the manual puts before a script.
var wrappers = map[string]wrapper{
	"timeout": {switches: "-v --foreground --preserve-status", options: "-k -s", operands: 1},
	"flock":   {switches: "-n -o -s -x -F", options: "-w -E", operands: 1},
	"sudo":    {switches: "-n -E -H", options: "-u -g"},
}

// wrappedCommand returns the command that the wrapper words[0] starts. It returns nil for another
// program, and for an option that it does not know.
func wrappedCommand(words []string) []string {
	w, isWrapper := wrappers[path.Base(words[0])]
	if !isWrapper {
		return nil
	}
	for i := 1; i < len(words); i++ {
		switch word := words[i]; {
		case slices.Contains(strings.Fields(w.options), word):
			i++
		case slices.Contains(strings.Fields(w.switches), word):
			// A switch has no value to skip.
		case strings.HasPrefix(word, "-"):
			return nil
		case w.operands == 0:
			return words[i:]
		default:
			w.operands--
		}
	}
	return nil
}

// checkProgram returns an error if program cannot run now.
func checkProgram(program string) error {
	path, err := exec.LookPath(program)
	if !strings.Contains(program, "/") {
		info, statErr := os.Stat(program)
		if err == nil || statErr != nil || !info.Mode().IsRegular() {
			return nil // in PATH, or built into the shell
		}
		return fmt.Errorf("event handler '%s' cannot be run: it is not in PATH; write ./%s for the file in the working directory", program, program)
	}
	if err == nil || errors.Is(err, exec.ErrDot) {
		err = checkFirstLine(path)
	}
	if e, ok := errors.AsType[*exec.Error](err); ok {
		err = e.Err // without the path, which is in the text below
	}
	if errors.Is(err, fs.ErrPermission) {
		err = fmt.Errorf("%w; make it executable with chmod +x", err)
	}
	if err != nil {
		return fmt.Errorf("event handler '%s' cannot be run: %w", program, err)
	}
	return nil
}

// isMistypedFilter reports whether the first word of a script has the form KIND:NAME=, such as
// "Run:deploy=x". A single letter can be a drive of Windows.
func isMistypedFilter(word string) bool {
	kind, rest, _ := strings.Cut(word, ":")
	isNoLetter := func(r rune) bool { return !unicode.IsLetter(r) }
	return len(kind) > 1 && strings.Contains(rest, "=") && !strings.ContainsFunc(kind, isNoLetter)
}

// checkFirstLine returns an error if the system does not find the interpreter of the script at
// path. The editor may have saved Windows line ends or a byte order mark.
func checkFirstLine(path string) error {
	f, err := os.Open(path)
	if err != nil {
		return nil // a program can run without being readable
	}
	defer f.Close()
	head, _ := io.ReadAll(io.LimitReader(f, 256)) // Linux reads as many bytes
	line, _, _ := bytes.Cut(head, []byte("\n"))
	switch {
	case bytes.HasPrefix(line, []byte("\uFEFF")), bytes.HasPrefix(line, []byte{0xFF, 0xFE}), bytes.HasPrefix(line, []byte{0xFE, 0xFF}):
		return errors.New("the file begins with a byte order mark; save it as UTF-8 without one")
	case bytes.HasPrefix(line, []byte("#!")) && bytes.HasSuffix(line, []byte("\r")):
		return errors.New("the file has Windows line ends; save it with Unix line ends")
	}
	return checkInterpreter(line)
}

// checkInterpreter returns an error if the program that line names after "#!" does not exist.
func checkInterpreter(line []byte) error {
	text, found := strings.CutPrefix(string(line), "#!")
	words := strings.Fields(text)
	if !found || len(words) == 0 {
		return nil
	}
	if _, err := os.Stat(words[0]); errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("its interpreter %s does not exist", words[0])
	}
	if path.Base(words[0]) != "env" || len(words) != 2 {
		return nil
	}
	if _, err := exec.LookPath(words[1]); errors.Is(err, exec.ErrNotFound) {
		return fmt.Errorf("its interpreter %s is not in PATH", words[1])
	}
	return nil
}
