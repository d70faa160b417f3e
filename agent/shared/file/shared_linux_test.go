package file

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"serf/sim/testutil"
)

// In these tests, the writer is the user 0 without its privileges, and is in the group 0.
const otherUser, otherGroup = 12, 34

// fileWithRights returns the path of a new file.
func fileWithRights(t *testing.T, r Rights) string {
	path := filepath.Join(t.TempDir(), "file")
	testutil.WriteFile(t, path, "old")
	testutil.NeedFeature(t, "the right to change owners", os.Chown(path, otherUser, otherGroup))
	testutil.Require(t, os.Chown(path, r.UID, r.GID))
	testutil.Require(t, os.Chmod(path, r.Mode))
	return path
}

func replaceUnprivileged(t *testing.T, path string, last *Rights) (err error) {
	testutil.Unprivileged(t, func() { err = ReplaceShared(path, []byte("new"), last, 0o644) })
	return err
}

func wantContent(t *testing.T, path, want string) {
	t.Helper()
	content, err := os.ReadFile(path)
	testutil.Require(t, err)
	testutil.Want(t, "content", string(content), want)
}

func TestSharedFileKeepsItsReadersWithoutPrivileges(t *testing.T) {
	for name, c := range map[string]struct {
		before, after Rights
		isDeleted     bool
	}{
		"public":                {before: Rights{UID: otherUser, GID: otherGroup, Mode: 0o664}, after: Rights{Mode: 0o644}},
		"writable":              {before: Rights{GID: otherGroup, Mode: 0o640}, after: Rights{GID: otherGroup, Mode: 0o640}},
		"group without rights":  {before: Rights{GID: otherGroup, Mode: 0o400}, after: Rights{Mode: 0o400}},
		"deleted, own group":    {Rights{Mode: 0o640}, Rights{Mode: 0o640}, true},
		"deleted, other owners": {Rights{UID: otherUser, GID: otherGroup, Mode: 0o644}, Rights{Mode: 0o644}, true},
	} {
		path := fileWithRights(t, c.before)
		if c.isDeleted {
			testutil.Require(t, os.Remove(path))
		}
		testutil.Require(t, replaceUnprivileged(t, path, &c.before))
		wantContent(t, path, "new")
		testutil.WantEqual(t, name, RightsOf(path), &c.after)
	}
}

func TestWriteThatWouldChangeReadersNamesTheRemedy(t *testing.T) {
	testutil.NeedPrograms(t, "sh", "chown", "install")
	for _, c := range []struct {
		rights    Rights
		isDeleted bool
	}{
		{Rights{UID: otherUser, GID: otherGroup, Mode: 0o640}, false},
		{Rights{UID: otherUser, Mode: 0o600}, false},
		{Rights{GID: otherGroup, Mode: 0o440}, false},
		{Rights{GID: otherGroup, Mode: 0o640}, true},
	} {
		path := fileWithRights(t, c.rights)
		if c.isDeleted {
			testutil.Require(t, os.Remove(path))
		}
		err := replaceUnprivileged(t, path, &c.rights)
		if err == nil {
			t.Fatalf("%+v: the file was written with %+v", c, RightsOf(path))
		}
		if c.isDeleted {
			testutil.WantList(t, "files", list(t, filepath.Dir(path)))
		} else {
			wantContent(t, path, "old")
		}

		_, remedy, _ := strings.Cut(err.Error(), "as root, run ")
		testutil.Require(t, exec.Command("sh", "-c", remedy).Run())
		testutil.Require(t, replaceUnprivileged(t, path, &c.rights))
		wantContent(t, path, "new")
		testutil.WantEqual(t, remedy, RightsOf(path), &Rights{GID: c.rights.GID, Mode: c.rights.Mode | 0o600})
	}
}

func TestDeletedFileGetsItsOwnerBack(t *testing.T) {
	rights := Rights{UID: otherUser, GID: otherGroup, Mode: 0o640}
	path := fileWithRights(t, rights)
	last := RightsOf(path)
	testutil.Require(t, os.Remove(path))
	testutil.Require(t, ReplaceShared(path, []byte("new"), last, 0o644))
	testutil.WantEqual(t, "rights", RightsOf(path), &rights)
}
