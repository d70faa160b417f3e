package dist

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"crypto/rand"
	"fmt"
	"net/http"
	"testing"

	"serf/sim/testutil"
)

// fakeDisk makes the disk report its block size, its total and free blocks, and its total and free
// files. Before each clean-up, the file "used" gets the KiB that the temporary directories have.
func (s *server) fakeDisk(usage string) {
	s.fake("stat", `[ "$1" != -fc ] || exec echo `+usage+`; PATH=${PATH#*:} exec stat "$@"`)
	s.fake("rm", `du -sck srv/releases/.partial.* 2>/dev/null | tail -n 1 | cut -f 1 >>used; PATH=${PATH#*:} exec rm "$@"`)
}

// archiveOf returns a .tar.gz file with index.php and n further files that have this content.
func (s *server) archiveOf(n int, content []byte) []byte {
	var packed bytes.Buffer
	compressor := gzip.NewWriter(&packed)
	w := tar.NewWriter(compressor)
	testutil.Require(s, w.WriteHeader(&tar.Header{Name: "index.php", Mode: 0o644}))
	for i := range n {
		header := tar.Header{Name: fmt.Sprint("a file ", i), Mode: 0o644, Size: int64(len(content)), Uname: "the builder"}
		testutil.Require(s, w.WriteHeader(&header))
		_, err := w.Write(content)
		testutil.Require(s, err)
	}
	testutil.Require(s, w.Close())
	testutil.Require(s, compressor.Close())
	return packed.Bytes()
}

func randomBytes(n int) []byte {
	b := make([]byte, n)
	_, _ = rand.Read(b) // it never fails
	return b
}

func TestOversizedArchiveLeavesRoomOnTheDisk(t *testing.T) {
	const noSpace, noFiles = "more than 900 KiB, which is 90% of what is free", "more than 450 files"
	for name, tt := range map[string]struct {
		publish func(*server)
		message string
	}{
		"endless download": {func(s *server) {
			s.respond.Store(new(func(w http.ResponseWriter) {
				// The end is far above the limit, and only protects the real disk.
				for range 1000 {
					_, _ = w.Write(make([]byte, 64<<10))
				}
			}))
		}, noSpace},
		"announced size": {func(s *server) {
			s.respond.Store(new(func(w http.ResponseWriter) { w.Header().Set("Content-Length", "1000000000000") }))
		}, noSpace},
		"local file": {func(s *server) {
			s.configure("http", localSettings)
			testutil.WriteFile(s, s.root+"/v2.tgz", string(s.archiveOf(1, randomBytes(2<<20))))
		}, noSpace},
		"one large file":         {func(s *server) { s.publish(s.archiveOf(1, make([]byte, 20<<20))) }, noSpace},
		"many small files":       {func(s *server) { s.publish(s.archiveOf(400, []byte("x"))) }, noSpace},
		"files with the archive": {func(s *server) { s.publish(s.archiveOf(1, randomBytes(600<<10))) }, noSpace},
		"too many files": {func(s *server) {
			s.fakeDisk("4096 9000 9000 1000 500")
			s.publish(s.archiveOf(460, nil))
		}, noFiles},
	} {
		t.Run(name, func(t *testing.T) {
			s := newServer(t)
			s.install("http", "v1")
			s.fakeDisk("4096 9000 250 1000 500")
			tt.publish(s)
			s.wantFailure("http", "v2", tt.message)
			s.want("ls -A srv/releases; readlink srv/current", ".digest.v1 .lock .service v1 releases/v1")
			s.want("test $(sort -n used | tail -n 1) -lt 1000", "")
		})
	}
}

func TestArchiveThatFitsIsInstalled(t *testing.T) {
	for name, usage := range map[string]string{
		"small disk":     "4096 9000 250 1000 500",
		"large blocks":   "1048576 9 1 1000 500",
		"huge disk":      "4096 2251799813685247 2251799813685 18446744073709551615 18446744073709551615",
		"unknown totals": "4096 0 0 0 0",
	} {
		t.Run(name, func(t *testing.T) {
			s := newServer(t)
			s.fakeDisk(usage)
			s.publish(s.archiveOf(2, randomBytes(200<<10)))
			s.wantSilence("v1")
		})
	}
}

// The archive may be a new build, which the release must not report as installed.
func TestComparisonFailsWithoutRoomButRollbackWorks(t *testing.T) {
	s := newServer(t)
	s.install("http", "v1", "v2")
	s.fakeDisk("4096 9000 0 1000 500")
	s.kind = "same"
	s.wantFailure("http", "v1", "more than 0 KiB")
	s.kind = "back"
	s.wantSilence("v1")
}
