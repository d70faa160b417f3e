// Command release packs serf for distribution: as a container image, an archive, or a Go module
// under another path. The same input always results in the same bytes. The Makefile runs it.
package main

import (
	"flag"
	"fmt"
	"os"
	"strings"
	"time"
)

const usage = `usage:
  release [options] image LICENSES OUTPUT ARCHITECTURE=PROGRAM...
  release [options] archive DIRECTORY OUTPUT
  release [options] module PATH OUTPUT`

// source describes the source that the packed files were built from.
type source struct {
	version, commit string
	time            time.Time
}

func main() {
	var s source
	flag.StringVar(&s.version, "version", "", "version of the program")
	flag.StringVar(&s.commit, "commit", "", "source commit")
	seconds := flag.Int64("time", 0, "file modification time, in seconds since 1970")
	flag.Parse()
	s.time = time.Unix(*seconds, 0).UTC()
	if err := s.run(flag.Args()); err != nil {
		fmt.Fprintln(os.Stderr, "release:", err)
		os.Exit(1)
	}
}

func (s source) run(args []string) error {
	switch command := strings.Join(args[:min(len(args), 1)], ""); {
	case command == "image" && len(args) >= 4:
		return s.writeImage(args[1], args[2], args[3:])
	case command == "archive" && len(args) == 3:
		return s.writeArchive(args[1], args[2])
	case command == "module" && len(args) == 3:
		return s.releaseModule(os.Stdout, args[1], args[2])
	}
	return fmt.Errorf("invalid arguments %q\n%s", args, usage)
}
