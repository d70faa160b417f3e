package dist

import (
	"encoding/pem"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"serf/sim/testutil"
)

// localSettings read the archives from the server's own folder.
const localSettings = "ARCHIVE=file://ROOT/{version}.tgz\nFILE=index.php\nFOLDER=ROOT/srv\nUNIT=fpm\n"

func TestScriptRetriesOnlyATemporaryError(t *testing.T) {
	for name, tt := range map[string]struct {
		status, times, requests int
		message                 string
	}{
		"one 503":     {503, 1, 2, ""},
		"lasting 503": {503, 9, 3, "status 503"},
		"404":         {404, 1, 1, "status 404"},
	} {
		t.Run(name, func(t *testing.T) {
			s := newServer(t)
			var requests atomic.Int64
			archive := s.archive("index.php")
			s.respond.Store(new(func(w http.ResponseWriter) {
				if int(requests.Add(1)) <= tt.times {
					w.Header().Set("Retry-After", "3600")
					http.Error(w, "not now", tt.status)
					return
				}
				_, _ = w.Write(archive)
			}))
			if tt.message == "" {
				s.install("http", "v1")
			} else {
				s.wantFailure("http", "v1", tt.message)
			}
			testutil.Want(t, "requests", int(requests.Load()), tt.requests)
		})
	}
}

func TestScriptNamesWhatTheStoreSentInsteadOfAnArchive(t *testing.T) {
	s := newServer(t)
	s.publish([]byte("<html>"))
	s.wantFailure("http", "v1", "cannot unpack v1 (the download server sent status 200 and text/html);")
	s.respond.Store(new(func(w http.ResponseWriter) { w.WriteHeader(http.StatusMovedPermanently) }))
	s.wantFailure("http", "v1", "status 301 and no type")
	s.publish(s.archive("g", "f", "e", "d", "c", "b"))
	s.wantFailure("http", "v1", "does not contain index.php (its top level begins with: b c d e f);")

	s.configure("http", localSettings)
	s.sh("echo text >v1.tgz")
	s.wantFailure("http", "v1", "cannot unpack v1; check")
}

func TestScriptFollowsNoRedirectToHTTP(t *testing.T) {
	s := newServer(t)
	archive := s.archive("index.php")
	plain := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write(archive) }))
	t.Cleanup(plain.Close)
	store := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/plain":
			http.Redirect(w, r, plain.URL+"/?token="+secret, http.StatusFound)
		case "/secure":
			http.Redirect(w, r, "/archive", http.StatusFound)
		default:
			_, _ = w.Write(archive)
		}
	}))
	t.Cleanup(store.Close)
	testutil.WriteFile(t, s.root+"/ca.pem", string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: store.Certificate().Raw})))
	testutil.WriteFile(t, s.root+"/.curlrc", "cacert = ca.pem\n")
	s.configure("http", strings.Replace(localSettings, "file://ROOT/{version}.tgz", store.URL+"/{version}", 1))
	s.install("http", "secure")
	s.wantFailure("http", "plain", "redirects from HTTPS to HTTP")
	s.want("ls srv/releases", "secure")

	s.configure("http", strings.Replace(localSettings, "file://ROOT/{version}.tgz", plain.URL+"/{version}", 1))
	s.install("http", "plain")
}

// nginx tells two versions of a file apart only by their time and size.
func TestScriptReplacesOnlyAFixedTime(t *testing.T) {
	s := newServer(t)
	const times = "stat -c %Y srv/current/index.php srv/current/app.py srv/current/app.jar"
	release := func(version, change string, uploaded int64) {
		s.sh("mkdir -p app; cd app; touch -d @1000 index.php app.py app.jar;" + change + "; tar -czf ../packed *")
		archive, err := os.ReadFile(s.root + "/packed")
		testutil.Require(t, err)
		s.respond.Store(new(func(w http.ResponseWriter) {
			if uploaded != 0 {
				w.Header().Set("Last-Modified", time.Unix(uploaded, 0).UTC().Format(http.TimeFormat))
			}
			_, _ = w.Write(archive)
		}))
		s.install("http", version)
	}
	release("v1", "true", 2000)
	s.want(times, "2000 1000 1000")
	release("v2", "true", 3000)
	s.want(times, "3000 1000 1000")
	s.install("http", "v1")
	s.want(times, "2000 1000 1000")
	release("real-times", "touch -d @1001 app.py", 4000)
	s.want(times, "1000 1001 1000")
	release("no-time", "true", 0)
	s.want("find srv/current/ -type f -newermt @4000", "srv/current/index.php")
}

func (s *server) wantSilence(version string) {
	s.Helper()
	if out, err := s.try("http", version); err != nil || out != "" {
		s.Errorf("install of %s: got %v and %q, want a silent success", version, err, out)
	}
}

// If the agent restarts during a rollback, the pipe for the script's output has no reader.
func TestNoteDoesNotEndAScriptWithoutAReader(t *testing.T) {
	s := newServer(t)
	s.install("http", "v1", "v2")
	reader, writer, err := os.Pipe()
	testutil.Require(t, err)
	defer writer.Close()
	reader.Close()
	cmd := exec.Command("sh", "-c", "echo v1 | PATH=$PWD/bin:$PATH bash install-archive http")
	cmd.Dir, cmd.Stderr = s.root, writer
	testutil.Require(t, cmd.Run())
	s.want("tail -n 1 restarts", "fpm releases/v1")
}

func TestScriptIgnoresWhatMacOSAddsToATopFolder(t *testing.T) {
	s := newServer(t)
	s.publish(s.archive("._dist", "dist/index.php"))
	s.wantSilence("v1")
	s.want("ls -A srv/current/", "index.php")
}

func TestScriptWarnsIfFileNamesTheTopFolder(t *testing.T) {
	s := newServer(t)
	s.publish(s.archive("api/api"))
	s.configure("http", strings.Replace(goodSettings, "index.php", "api", 1))
	s.wantNote("http", "v1", "or set FILE=api/api")
	s.configure("http", strings.Replace(goodSettings, "index.php", "api/api", 1))
	s.wantSilence("v2")
	s.sh("test -f srv/releases/v1/api/api; test -f srv/releases/v2/api/api")
}

// check runs the script with --check, and compares its result. An empty message is a success.
func (s *server) check(arguments, message string) {
	s.Helper()
	out := s.sh("bash install-archive --check " + arguments + " </dev/null 2>&1 || echo failed")
	if !strings.Contains(out, message) || (message == "") != (out == "") || strings.Contains(out, secret) {
		s.Errorf("--check %s: got %q, want %q without the secret", arguments, out, message)
	}
	testutil.Want(s, "failure of --check "+arguments, strings.HasSuffix(out, "failed"), message != "")
}

func TestCheckNeedsOnlyAProtectedFile(t *testing.T) {
	s := newServer(t)
	s.configure("../new", strings.Replace(goodSettings, "fpm", "not-yet-installed", 1)+"PREPARE=mkdir ROOT/srv")
	s.check("new.conf", "")
	s.want("test ! -e srv; cat restarts", "")
	s.check("", "want one file")
	s.check("new.conf apps/http.conf", "want one file")
	s.check("missing.conf", "cannot read missing.conf")
	s.check("install-archive", "specify a .conf file")
	s.sh("chmod g+w new.conf")
	s.check("new.conf", "other users can write to new.conf")

	s.configure("http", goodSettings)
	s.check("apps/http.conf", "")
	s.sh("chmod g+w apps")
	s.check("apps/http.conf", "other users can write to "+s.root+"/apps;")
}

// In a trap, a bare "return" has the status of the failure, which would end the clean-up early.
func TestFailedPrepareLeavesNoTemporaryFolder(t *testing.T) {
	s := newServer(t)
	s.configure("http", goodSettings+"PREPARE=false")
	s.wantFailure("http", "v1", "the PREPARE command")
	s.want("ls -A srv/releases", ".lock .service")
}
