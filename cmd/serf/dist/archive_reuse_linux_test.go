package dist

import (
	"net/http"
	"testing"
	"time"
)

// These tests install a version whose directory exists.

// pack runs a script in a new copy of an application, and packs the result as v1.
func (s *server) pack(change string) {
	s.Helper()
	s.sh(`rm -rf app; umask 022; mkdir -p app/.git app/uploads; cd app; echo $$ >.git/index
		echo code >index.php; touch tool uploads/.gitkeep; ln -s index.php link
		` + change + "; tar -czf ../v1.tgz .")
}

// newServerWithBuild has installed v1, to which the application has added the file upload.
func newServerWithBuild(t *testing.T, settings string) *server {
	s := newServer(t)
	s.configure("http", localSettings+settings)
	s.pack("true")
	s.kind = "new"
	s.wantSilence("v1")
	s.sh("touch srv/current/upload")
	return s
}

// fixes has the ways in which a second build can differ, each with a command that finds the change.
var fixes = map[string]struct{ change, test string }{
	"content":      {"echo fixed >index.php", "grep -q fixed index.php"},
	"added file":   {"touch healthz", "test -e healthz"},
	"deleted file": {"rm tool", "test ! -e tool"},
	"link":         {"ln -sf tool link", "test link -ef tool"},
	"executable":   {"chmod +x tool", "test -x tool"},
}

func TestFixedArchiveReplacesAnUncommittedBuild(t *testing.T) {
	for name, fix := range fixes {
		t.Run(name, func(t *testing.T) {
			s := newServerWithBuild(t, "PREPARE=ln -s $(pwd -P)/index.php absolute")
			s.pack(fix.change)
			s.wantSilence("v1")
			s.sh("cd srv/current; test absolute -ef index.php; " + fix.test)
			s.want("ls -A srv/releases", ".digest.v1 .lock .prepared.v1 .service v1")
		})
	}
}

func TestFixedArchiveOfACommittedVersionFails(t *testing.T) {
	for name, fix := range fixes {
		t.Run(name, func(t *testing.T) {
			s := newServerWithBuild(t, "")
			s.pack(fix.change)
			s.kind = "same"
			s.wantFailure("http", "v1", "the archive for v1 has changed since it was released; give the new build a new name")
			s.want("test -e srv/current/upload; wc -l <restarts", "1")
		})
	}
}

func TestNewModesOrPrepareChangeOnlyAnUncommittedBuild(t *testing.T) {
	s := newServerWithBuild(t, "")
	for _, change := range []func(){
		func() { s.pack("chmod 640 tool") },
		func() { s.configure("http", localSettings+"PREPARE=touch prepared") },
	} {
		change()
		s.sh("touch srv/current/upload")
		s.kind = "same"
		s.wantNote("http", "v1", "changes to PREPARE or file modes need a new name")
		s.sh("test -e srv/current/upload")
		s.kind = "new"
		s.wantSilence("v1")
		s.sh("test ! -e srv/current/upload")
	}
	s.want("cd srv/current; test -e prepared; stat -c %a tool", "640")
}

// CI has packed the same commit again, with other times and another .git.
func TestUnchangedBuildKeepsItsDirectory(t *testing.T) {
	s := newServerWithBuild(t, "")
	s.pack("touch -d 2001-01-01 index.php")
	for _, s.kind = range []string{"new", "same"} {
		s.install("http", "v1")
		s.sh("test -e srv/current/upload")
	}
}

func TestWayBackNeedsNoArchive(t *testing.T) {
	s := newServerWithBuild(t, "")
	s.pack("echo rebuilt >index.php")
	s.fake("curl", "touch downloaded")
	s.kind = "back"
	s.install("http", "v1")
	s.want("test ! -e downloaded -a -e srv/current/upload; cat srv/current/index.php", "code")
}

func TestScriptSaysThatItReusesAVersionInARunByHand(t *testing.T) {
	s := newServerWithBuild(t, "")
	s.pack("echo rebuilt >index.php")
	s.kind = ""
	s.wantNote("http", "v1", "reusing "+s.root+"/srv/releases/v1 as is; a new build needs a new name")
	s.want("cat srv/current/index.php", "code")
}

func TestOnlyAComparisonCanDoWithoutTheArchive(t *testing.T) {
	for message, respond := range map[string]func(http.ResponseWriter){
		"status 404":    func(w http.ResponseWriter) { w.WriteHeader(http.StatusNotFound) },
		"cannot unpack": func(w http.ResponseWriter) { _, _ = w.Write([]byte("<html>")) },
	} {
		t.Run(message, func(t *testing.T) {
			s := newServer(t)
			s.install("http", "v1")
			s.sh("mkdir srv/releases/before-serf")
			s.respond.Store(&respond)
			s.kind = "new"
			s.wantFailure("http", "v1", message)
			s.wantNote("http", "before-serf", message)
			s.kind = "same"
			s.wantNote("http", "v1", "as is, without comparing it")
			s.want("cat restarts", "fpm releases/v1 fpm releases/before-serf fpm releases/v1")
		})
	}
}

func TestDamagedArchiveOfACommittedVersionFails(t *testing.T) {
	s := newServer(t)
	s.install("http", "v1")
	fixed := s.archive("index.php", "fix")
	s.publish(fixed[:len(fixed)-4])
	s.kind = "same"
	s.wantFailure("http", "v1", "cannot unpack v1")
	s.want("wc -l <restarts", "1")
}

func TestComparisonGivesUpOnAHungDownload(t *testing.T) {
	s := newServer(t)
	s.install("http", "v1")
	s.respond.Store(new(func(http.ResponseWriter) { <-t.Context().Done() }))
	s.fake("curl", `PATH=${PATH#*:} exec curl $(echo "$@" | sed 's/--speed-time 10/--speed-time 1/')`)
	s.kind = "same"
	start := time.Now()
	s.wantNote("http", "v1", "the download timed out")
	if took := time.Since(start); took > 4*time.Minute {
		t.Errorf("the script took %v, as for the download of a new version", took)
	}
}

func TestFailedReplacementKeepsTheEarlierBuild(t *testing.T) {
	const prepare = "PREPARE=ln -s $(pwd -P)/index.php absolute; "
	for _, end := range []string{"false", "kill -KILL 0"} {
		t.Run(end, func(t *testing.T) {
			s := newServerWithBuild(t, prepare)
			s.pack("echo fixed >index.php")
			s.configure("http", localSettings+prepare+end)
			s.wantFailure("http", "v1", "")
			s.kind = "back"
			s.wantSilence("v1")
			s.want("test -e srv/current/upload; cat srv/current/absolute", "code")
		})
	}
}

// The operator may have made such a directory, or a script that stores no digests.
func TestDirectoryWithoutADigestIsComparedAndKept(t *testing.T) {
	const differs, reusing = "give the new build a new name", "reusing"
	for name, tt := range map[string]struct{ settings, change, message string }{
		"same build":              {"", "true", reusing},
		"content":                 {"", fixes["content"].change, differs},
		"added file":              {"", fixes["added file"].change, differs},
		"link":                    {"", fixes["link"].change, differs},
		"PREPARE has deleted":     {"PREPARE=rm -r tool uploads; ln -s ROOT/bin uploads", "true", reusing},
		"content despite PREPARE": {"PREPARE=rm tool", fixes["content"].change, differs},
	} {
		t.Run(name, func(t *testing.T) {
			s := newServerWithBuild(t, tt.settings)
			s.sh("rm -f srv/releases/.digest.v1")
			s.pack(tt.change)
			for _, s.kind = range []string{"new", "same"} {
				if tt.message == reusing {
					s.wantNote("http", "v1", tt.message)
				} else {
					s.wantFailure("http", "v1", tt.message)
				}
			}
			s.want("test -e srv/current/upload -a ! -L srv/releases/.digest.v1; cat srv/current/index.php", "code")
		})
	}
}
