package procgroup

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path"
	"slices"
	"strconv"
	"strings"
)

// This file finds out, without running a command, why it cannot start on Unix.

// CheckCommand returns the program that cannot run now, and the cause. It looks at words[0], and at
// the program that timeout, flock or sudo would start. isWhole reports that the command has no
// further words.
func CheckCommand(words []string, isWhole bool) (program string, _ error) {
	for isRoot := false; len(words) > 0; {
		program = words[0]
		// Under sudo, the rights and the PATH are those of another user.
		err := checkProgram(program)
		if err != nil && (!isRoot || (path.IsAbs(program) && errors.Is(err, fs.ErrNotExist))) {
			return program, err
		}
		name := path.Base(program)
		isShell := name == "sh" || name == "bash"
		isRoot = isRoot || name == "sudo"
		operands, command := unwrap(words)
		switch {
		case name == "timeout" && len(operands) > 0 && !isDuration(operands[0]):
			return program, errors.New("timeout needs a duration such as 600 or 10m between its options and the command")
		case name == "flock" && isWhole && len(command) == 0 && len(operands) > 0 && operands[0] == words[len(words)-1]:
			return program, errors.New("flock needs both a lock file and a command")
		case isShell && len(words) > 1 && isMissing(words[1]):
			return program, fmt.Errorf("the script %q does not exist", words[1])
		case isShell && isWhole && dropsArguments(words[1:]):
			return program, errors.New("-c runs only the next word; put the whole command in quotes")
		}
		words = command
	}
	return "", nil
}

// isMissing reports whether file is an absolute path that does not exist.
func isMissing(file string) bool {
	_, err := os.Stat(file)
	return path.IsAbs(file) && errors.Is(err, fs.ErrNotExist)
}

// isDuration reports whether timeout accepts text. Some locales have a decimal comma.
func isDuration(text string) bool {
	_, err := strconv.ParseFloat(strings.Replace(strings.TrimRight(text, "smhd"), ",", ".", 1), 64)
	return err == nil
}

// dropsArguments reports whether a shell gets arguments such as "-c systemctl is-active worker".
// That command succeeds whether or not the worker runs.
func dropsArguments(args []string) bool {
	return len(args) > 2 && args[0] == "-c" && !strings.ContainsAny(args[1], " \t\n$") && strings.IndexAny(args[1], "-+") != 0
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

// unwrap returns the operands of the wrapper words[0], and the command that it starts. The command
// is nil for another program, and after an option that unwrap does not know.
func unwrap(words []string) (operands, command []string) {
	w, isWrapper := wrappers[path.Base(words[0])]
	if !isWrapper {
		return nil, nil
	}
	for i := 1; i < len(words); i++ {
		switch word := words[i]; {
		case slices.Contains(strings.Fields(w.options), word):
			i++
		case slices.Contains(strings.Fields(w.switches), word):
			// A switch has no value to skip.
		case strings.HasPrefix(word, "-"):
			return operands, nil
		case len(operands) == w.operands:
			return operands, words[i:]
		default:
			operands = append(operands, word)
		}
	}
	return operands, nil
}

// checkProgram returns an error if program cannot run now.
func checkProgram(program string) error {
	path, err := exec.LookPath(program)
	if !strings.Contains(program, "/") {
		info, statErr := os.Stat(program)
		if err == nil || statErr != nil || !info.Mode().IsRegular() {
			return nil // in PATH, or built into the shell
		}
		return fmt.Errorf("it is not in PATH; write ./%s for the file in the working directory", program)
	}
	if err == nil || errors.Is(err, exec.ErrDot) {
		err = checkFirstLine(headForAdvice(path))
	}
	if e, ok := errors.AsType[*exec.Error](err); ok {
		err = e.Err // without the path, which the caller names
	}
	if errors.Is(err, fs.ErrPermission) {
		err = fmt.Errorf("%w; make it executable with chmod +x", err)
	}
	return err
}

// NeedsShell reports whether the file at path is a text without "#!". Such a script works when the
// user tries it, but only a shell can start it.
func NeedsShell(path string) bool {
	head := headForAdvice(path)
	return len(head) > 0 && !bytes.HasPrefix(head, []byte("#!")) && !bytes.ContainsRune(head, 0)
}

// headBytes is how much of a program Linux reads to find its format.
const headBytes = 256

// headForAdvice is readHead, but returns nil for a program on a FUSE volume. If a read hangs there,
// each new child of the agent hangs too, when it closes its inherited copy of the file. A reload or
// "serf doctor" would then stop all local scripts.
//
// If such a script has Windows line ends or lacks its interpreter, the user finds out only when it
// runs and fails with "not found".
func headForAdvice(path string) []byte {
	if mayBeOnFUSE(path) {
		return nil
	}
	return readHead(path)
}

// readHead returns the start of a program, or nil.
func readHead(path string) []byte {
	f, err := os.Open(path)
	if err != nil {
		return nil // a program can run without being readable
	}
	defer f.Close()
	head, _ := io.ReadAll(io.LimitReader(f, headBytes))
	return head
}

// checkFirstLine returns an error if the system does not find the interpreter of the script that
// begins with head. The editor may have saved Windows line ends or a byte order mark.
func checkFirstLine(head []byte) error {
	line, _, _ := bytes.Cut(head, []byte("\n"))
	switch {
	case bytes.HasPrefix(line, []byte("\uFEFF")), bytes.HasPrefix(line, []byte{0xFF, 0xFE}), bytes.HasPrefix(line, []byte{0xFE, 0xFF}):
		return errors.New("the file begins with a byte order mark; save it as UTF-8 without one")
	case bytes.HasPrefix(line, []byte("#!")) && bytes.HasSuffix(line, []byte("\r")):
		return errors.New("the file has Windows line endings; save it with Unix line endings")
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
