package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"

	"serf/sim/real/process"
)

// The files of serf render in the directory of the site.
const (
	templateFile = "servers.tmpl"
	listFile     = "servers.cfg"
)

const listTemplate = `backend web
{{- range service "http"}}
  server {{.Node}} {{.HostPort}}
{{- end}}
`

var listEntry = regexp.MustCompile(`server (\S+)`)

// startRenderer starts the process that keeps the balancer's list, and lets releases wait for it.
func (s *site) startRenderer(ctx context.Context) error {
	log, err := os.Create(filepath.Join(s.dir, "render.log"))
	if err != nil {
		return err
	}
	defer log.Close()
	cmd := exec.Command(s.binary, "render", "-rpc-addr="+s.balancer().RPC,
		"-template="+templateFile, "-check=http=/healthz", "-out="+listFile)
	cmd.Dir, cmd.Stdout, cmd.Stderr = s.dir, log, log
	if s.renderer, err = process.Start(cmd); err != nil {
		return err
	}
	out, err := exec.CommandContext(ctx, s.binary, "tags", "-rpc-addr="+s.balancer().RPC, "-set=lists_http="+listFile).CombinedOutput()
	if err != nil {
		return fmt.Errorf("cannot set the load balancer's tag: %w\n%s", err, out)
	}
	return nil
}

// listed returns the names in the balancer's list, as in "web1 web3".
func (s *site) listed() (string, error) {
	text, err := os.ReadFile(filepath.Join(s.dir, listFile))
	var names []string
	for _, m := range listEntry.FindAllStringSubmatch(string(text), -1) {
		names = append(names, m[1])
	}
	return strings.Join(names, " "), err
}
