package journal

import (
	"bufio"
	"fmt"
	"io"
	"os"
	"os/exec"
	"syscall"
	"testing"
	"time"
)

// A busy host can leave the agent without a processor at any moment of its start.
func TestDialSyslogSurvivesAPause(t *testing.T) {
	const variable = "JOURNAL_TEST_DIAL"
	if path := os.Getenv(variable); path != "" {
		dialForever(path)
		return
	}
	path := socket(t)
	startDaemon(t, path)
	child := exec.Command(os.Args[0], "-test.run=^"+t.Name()+"$")
	child.Env = append(os.Environ(), variable+"="+path)
	stdout, err := child.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := child.Start(); err != nil {
		t.Fatal(err)
	}
	defer child.Wait()
	defer child.Process.Kill()
	results := bufio.NewReader(stdout)
	for range 6 {
		if line, err := results.ReadString('\n'); line != "connected\n" {
			t.Fatalf("got %q, %v, want a connection", line, err)
		}
		_ = child.Process.Signal(syscall.SIGSTOP)
		time.Sleep(syslogWriteTimeout * 5 / 4)
		_ = child.Process.Signal(syscall.SIGCONT)
	}
}

// dialForever connects again and again. It prints a line after each thousand connections, and ends
// with the first error, or when its output is closed.
func dialForever(path string) {
	for {
		for range 1000 {
			s, err := DialSyslog(16, "serf", []string{path})
			if err != nil {
				fmt.Println(err)
				return
			}
			s.disconnect()
		}
		_, _ = io.WriteString(os.Stdout, "connected\n")
	}
}

// DialSyslog has no timeout, so it must not wait for a daemon that accepts no connections.
func TestDialSyslogDoesNotWaitForAFullBacklog(t *testing.T) {
	path := socket(t)
	fd, err := syscall.Socket(syscall.AF_UNIX, syscall.SOCK_STREAM|syscall.SOCK_CLOEXEC, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer syscall.Close(fd)
	if err := syscall.Bind(fd, &syscall.SockaddrUnix{Name: path}); err != nil {
		t.Fatal(err)
	}
	if err := syscall.Listen(fd, 0); err != nil {
		t.Fatal(err)
	}
	dialDaemon(t, path) // fills the backlog
	if _, err := DialSyslog(16, "serf", []string{path}); err != errNoSyslog {
		t.Errorf("got %v, want %v", err, errNoSyslog)
	}
}
