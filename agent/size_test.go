package agent

import (
	"bytes"
	"debug/buildinfo"
	"go/version"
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

// memberBytesMax is a little above the measured size of smallestMember. The standard library is
// most of that size, so no limit holds for a version of Go that is not listed.
var memberBytesMax = map[string]int{"linux/amd64 go1.27": 7_750_000}

// TestEmbeddedMemberIsSmall builds the smallest program that is a member. What package agent uses
// is part of all programs that embed it.
func TestEmbeddedMemberIsSmall(t *testing.T) {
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
		"text/template.(*Template).Execute":  "with templates, the linker keeps all exported methods",
		"net/http.(*Client).do":              "HTTP belongs into packages that import agent",
		"crypto/tls.(*Conn).clientHandshake": "TLS belongs into packages that import agent",
	} {
		if links(function) {
			t.Errorf("%s is part of the program: %s", function, remedy)
		}
	}
	info, err := buildinfo.ReadFile(path)
	testutil.Require(t, err)
	bytesMax, isKnown := memberBytesMax[runtime.GOOS+"/"+runtime.GOARCH+" "+version.Lang(info.GoVersion)]
	// In a published version, the name of each function and file begins with a longer path.
	size := len(bytes.ReplaceAll(program, []byte("serf/"), []byte("main/")))
	if isKnown && size > bytesMax {
		t.Errorf("the program has %d bytes, want at most %d", size, bytesMax)
	}
}
