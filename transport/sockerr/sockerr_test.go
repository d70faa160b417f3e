package sockerr

import (
	"errors"
	"go/build"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
)

func TestEachErrorHasItsClasses(t *testing.T) {
	classes := []struct {
		name string
		has  func(error) bool
	}{
		{"Refused", Refused}, {"Reset", Reset}, {"InUse", InUse}, {"NotLocal", NotLocal},
		{"HostUnreachable", HostUnreachable}, {"NoRoute", NoRoute}, {"Prohibited", Prohibited}, {"Timeout", Timeout},
	}
	for cause, want := range map[error]string{
		syscall.ECONNREFUSED: "Refused", syscall.ECONNRESET: "Reset", syscall.EPIPE: "Reset",
		syscall.EADDRINUSE: "InUse", syscall.EADDRNOTAVAIL: "NotLocal",
		syscall.EHOSTUNREACH: "HostUnreachable NoRoute", syscall.ENETUNREACH: "NoRoute",
		syscall.EPERM: "Prohibited", syscall.EACCES: "Prohibited",
		syscall.ETIMEDOUT: "Timeout", os.ErrDeadlineExceeded: "Timeout",
		syscall.EMFILE: "", errors.New("connection refused"): "",
	} {
		var got []string
		for _, c := range classes {
			if c.has(&net.OpError{Op: "dial", Err: os.NewSyscallError("connect", cause)}) {
				got = append(got, c.name)
			}
		}
		if strings.Join(got, " ") != want {
			t.Errorf("%v: got %q, want %q", cause, got, want)
		}
	}
}

func TestCodeForWindowsUsesNoSocketErrorsOfUnix(t *testing.T) {
	constant := regexp.MustCompile(`syscall\.E(CONN|ADDR|HOST|NET|TIMEDOUT)\w*`)
	windows := build.Default
	windows.GOOS = "windows"
	seen := 0
	for _, top := range []string{"agent", "cmd", "transport"} {
		err := filepath.WalkDir(filepath.Join("..", "..", top), func(path string, _ fs.DirEntry, err error) error {
			if err != nil || filepath.Ext(path) != ".go" || strings.HasSuffix(path, "_test.go") || strings.Contains(path, "memnet") || strings.Contains(path, "sockerr") {
				return err
			}
			if built, err := windows.MatchFile(filepath.Split(path)); !built {
				return err
			}
			seen++
			content, err := os.ReadFile(path)
			if found := constant.Find(content); found != nil {
				t.Errorf("%s: %s never matches on Windows; use package sockerr", path, found)
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	if seen < 100 {
		t.Errorf("checked %d files, want at least 100", seen)
	}
}
