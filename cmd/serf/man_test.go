package main

import (
	"os"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"serf/cmd/internal/daemon/config"
)

// TestManualPagesNameFilesAndVariables compares the pages with the sources that read or set a
// variable, and with the files that the unit uses.
func TestManualPagesNameFilesAndVariables(t *testing.T) {
	pages := manPages(visible((&program{}).commands()), "2025-05-20")
	handlers := readFile(t, "dist/serf-handlers.7")
	for _, tt := range []struct {
		page, text, source, pattern string
	}{
		{"serf.1", pages["serf.1"], readFile(t, "client.go"), `SERF_[A-Z_]+`},
		{"serf.1", pages["serf.1"], readFile(t, "monitoroutput.go"), `NO_COLOR`},
		{"serf-agent.1", pages["serf-agent.1"], strings.Join(config.EnvNames(), " "), `\w+`},
		{"serf-agent.1", pages["serf-agent.1"], readFile(t, "dist/serf.service"), `/(?:etc|usr/lib)/serf[\w./*]*`},
		{"serf-agent.1", pages["serf-agent.1"], readFile(t, "dist/defaults.json"), `/var/lib/serf`},
		{"serf-handlers.7", handlers, readFile(t, "../../cmd/internal/daemon/handler/environ.go"), `SERF_[A-Z_]+`},
	} {
		names := regexp.MustCompile(tt.pattern).FindAllString(tt.source, -1)
		if len(names) == 0 {
			t.Errorf("%s: no name like %s in its source", tt.page, tt.pattern)
		}
		for _, name := range names {
			if name != "SERF_TAG_NAME" && !strings.Contains(tt.text, name) {
				t.Errorf("%s does not mention %s", tt.page, name)
			}
		}
	}
}

func readFile(t *testing.T, path string) string {
	t.Helper()
	content, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(content)
}

func TestManualPageExplainsStatusesOfRelease(t *testing.T) {
	page := manPages(visible((&program{}).commands()), "2025-05-20")["serf-release.1"]
	for _, status := range []int{exitStarted, exitIncomplete} {
		if !regexp.MustCompile(strconv.Itoa(status) + `: [^.]*serf release`).MatchString(page) {
			t.Errorf("the exit status %d is missing", status)
		}
	}
}

func TestManualPagesTurnHyphenationOff(t *testing.T) {
	pages := manPages(visible((&program{}).commands()), "2025-05-20")
	pages["serf-handlers.7"] = readFile(t, "dist/serf-handlers.7")
	for name, page := range pages {
		// The request must follow .TH, which turns hyphenation on.
		if !regexp.MustCompile(`^\.TH .*\n\.nh\n`).MatchString(page) {
			t.Errorf("%s lacks .nh", name)
		}
	}
}
