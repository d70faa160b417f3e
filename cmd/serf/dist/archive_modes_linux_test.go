package dist

import (
	"fmt"
	"os"
	"testing"
)

// newServerWithModes returns a server whose unit has a group, and whose archive v1 has what the
// script creates without a umask.
func newServerWithModes(t *testing.T, group any, script string) *server {
	s := newServer(t)
	s.fake("tar", `command -p tar --same-permissions "$@"`) // the default for root
	s.fake("systemctl", fmt.Sprintf("case $* in *=LoadState*) echo LoadState=loaded ;; *=Group*) echo %v ;; esac", group))
	s.sh("mkdir app; cd app; umask 0; touch index.php; " + script + "; tar -czf ../v1.tgz .")
	s.configure("http", localSettings)
	return s
}

func TestOtherUsersCannotChangeTheCode(t *testing.T) {
	s := newServerWithModes(t, os.Getgid(), "mkdir -p 'src/a b'; touch 'src/a b/c' .env; mkfifo pipe; chmod 6777 index.php; chmod 777 .")
	s.configure("http", localSettings+"PREPARE=find . -perm -0002 >open")
	s.wantSilence("v1")
	s.want("cd srv/current; cat open; stat -c %a . index.php .env pipe src src/* src/*/c", "755 775 664 664 775 775 664")
}

func TestDirectoriesWithoutVisibleFilesStayOpen(t *testing.T) {
	s := newServerWithModes(t, os.Getgid(), "mkdir -p storage/logs cache; mkdir -m 1777 tmp; touch cache/.gitkeep")
	s.wantNote("http", "v1", "")
	s.want("cd srv/current; stat -c %a storage storage/logs cache tmp", "777 777 777 1777")
}

func TestApplicationsGroupCanStillWriteItsData(t *testing.T) {
	group := os.Getgid()
	if os.Geteuid() == 0 {
		group = 4321 // only root can give files to any group
	}
	s := newServerWithModes(t, group, "mkdir writable; mkdir -m 757 uploads; touch writable/index.html uploads/a app.log")
	s.wantNote("http", "v1", "")
	s.want(fmt.Sprintf(`cd srv/current; find writable uploads app.log -prune \( -perm -0002 -o -gid %d -perm -0020 \) -print`, group),
		"writable uploads app.log")
}

func TestPrepareCanOpenADirectoryAgain(t *testing.T) {
	s := newServerWithModes(t, os.Getgid(), "mkdir uploads; touch uploads/a")
	s.configure("http", localSettings+"PREPARE=chmod o+w uploads")
	s.wantSilence("v1")
	s.want("stat -c %a srv/current/uploads", "777")
}

func TestScriptSaysIfTheApplicationMayLoseAccess(t *testing.T) {
	s := newServerWithModes(t, "no-such-group", "mkdir cache")
	s.wantNote("http", "v1", "add a line such as PREPARE=chown -R USER storage")
	s.want("cd srv/current; stat -c %a index.php cache", "664 777")
}

func TestGitDirectoriesAreHiddenAfterPrepare(t *testing.T) {
	s := newServerWithModes(t, os.Getgid(), "mkdir -p .git/hooks theme/.git; echo abc >.git/HEAD")
	s.configure("http", localSettings+"PREPARE=cp .git/HEAD commit; find .git -perm -0002 >open; chmod -R a+rX .")
	s.wantSilence("v1")
	s.want("cd srv/current; cat commit open; stat -c %a .git theme/.git", "abc 700 700")
}

func TestScriptRefusesAFolderThatAllUsersCanWrite(t *testing.T) {
	s := newServerWithModes(t, os.Getgid(), "true")
	s.sh("mkdir -p srv/releases")
	for _, path := range []string{"srv", "srv/releases"} {
		s.sh("chmod 1777 " + path)
		s.wantFailure("http", "v1", "run: chmod o-w ")
		s.sh("chmod 775 " + path)
	}
	s.wantNote("http", "v1", "")
}
