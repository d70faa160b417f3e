package agent

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"testing"

	"serf/sim/testutil"
)

const smallestMember = `package main

import "serf/agent"

func main() {
	a, err := agent.Start(agent.Default(""))
	if err != nil {
		panic(err)
	}
	<-a.Done()
}
`

// TestEmbeddedMemberIsSmall builds the smallest program that is a member. What package agent uses
// is part of all programs that embed it.
func TestEmbeddedMemberIsSmall(t *testing.T) {
	const bytesMax = 6_800_000 // a tenth more than with Go 1.26, because other versions differ
	dir := t.TempDir()
	source, path := filepath.Join(dir, "main.go"), filepath.Join(dir, "member")
	testutil.WriteFile(t, source, smallestMember)
	build := exec.Command("go", "build", "-trimpath", "-ldflags=-s -w", "-o", path, source)
	build.Env = append(os.Environ(), "CGO_ENABLED=0", "GOFLAGS=")
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	program, err := os.ReadFile(path)
	testutil.Require(t, err)
	links := func(function string) bool { return bytes.Contains(program, []byte("\x00"+function+"\x00")) }
	if !links("serf/agent.Start") {
		t.Fatal("the program has no names of functions")
	}
	for function, remedy := range map[string]string{
		"encoding/json.Unmarshal":            "use file.EachValue",
		"text/template.(*Template).Execute":  "with templates, the linker keeps all exported methods",
		"net/http.(*Client).do":              "HTTP belongs into packages that import agent",
		"crypto/tls.(*Conn).clientHandshake": "TLS belongs into packages that import agent",
	} {
		if links(function) {
			t.Errorf("%s is part of the program: %s", function, remedy)
		}
	}
	if runtime.GOOS == "linux" && runtime.GOARCH == "amd64" && len(program) > bytesMax {
		t.Errorf("the program has %d bytes, want at most %d", len(program), bytesMax)
	}
}
