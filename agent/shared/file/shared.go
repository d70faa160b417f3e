package file

import (
	"cmp"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"serf/agent/journal"
)

// Rights determine who can read a file.
type Rights struct {
	UID, GID int
	Mode     fs.FileMode
	ACL      []byte `json:",omitempty"` // only on Linux
}

// RightsOf returns the rights of the file at path, or nil if it cannot be examined.
func RightsOf(path string) *Rights {
	info, err := os.Stat(path)
	if err != nil {
		return nil
	}
	uid, gid := ownerOf(info)
	return &Rights{UID: uid, GID: gid, Mode: info.Mode().Perm(), ACL: aclOf(path)}
}

// IsPublic reports whether all users can read the file.
func (r *Rights) IsPublic() bool { return r.Mode&0o444 == 0o444 }

// ReplaceShared is Replace for a file that other programs read. The temporary file is hidden,
// because a program may read all files of a directory.
//
// The file keeps its readers. If it has been deleted, it gets the rights last, and without those
// it gets mode, whatever the umask is. If this user cannot give the file the same readers,
// ReplaceShared fails with the remedy: more readers could see a password, and fewer could lock out
// the program that needs the file.
func ReplaceShared(path string, content []byte, last *Rights, mode fs.FileMode) error {
	path, err := Target(path)
	if err != nil {
		return err
	}
	dir, name := filepath.Split(path)
	return replace(path, dir+"."+name+".tmp", content, func(temporary string) error {
		current := RightsOf(path)
		rights := cmp.Or(current, last)
		if rights == nil {
			return os.Chmod(temporary, mode)
		}
		if kept, err := rights.apply(temporary); kept || err != nil {
			return err
		}
		return rights.notKept(path, current != nil)
	})
}

// apply gives the rights to a private file of this user. It returns false if the file would then
// have other readers than this user and those of r.
func (r *Rights) apply(path string) (kept bool, _ error) {
	hasGroup := setOwner(path, -1, r.GID) == nil
	hasOwner := setOwner(path, r.UID, -1) == nil
	mode, acl := r.Mode.Perm(), r.ACL
	groupBits, otherBits := mode>>3&0o7, mode&0o7
	switch {
	case r.IsPublic():
		// Any owner and group will do.
	case !hasOwner && r.UID != 0: // root reads all files
		return false, nil
	case !hasGroup && (groupBits&0o4 != otherBits&0o4 || acl != nil):
		return false, nil
	}
	if !hasGroup { // the group of this user must not get the rights of another one
		mode = mode&^0o070 | (groupBits&otherBits)<<3
	}
	if err := setACL(path, acl); err != nil && !r.IsPublic() {
		return false, nil
	}
	// The mode comes last; otherwise, other users could open the new content of a private file.
	return true, os.Chmod(path, mode)
}

// notKept returns the error for a file at path that cannot get the rights. After its remedy, this
// user can overwrite the file in place.
func (r *Rights) notKept(path string, exists bool) error {
	absolute, _ := filepath.Abs(path)
	word := journal.ShellWord(cmp.Or(absolute, path))
	remedy := fmt.Sprintf("chown %d %s && chmod u+rw %[2]s", os.Geteuid(), word)
	if !exists {
		remedy = fmt.Sprintf("install -o %d -g %d -m %04o /dev/null %s", os.Geteuid(), r.GID, r.Mode|0o600, word)
	}
	return fmt.Errorf("this user cannot preserve the file's owner %d:%d, which would change who can read it; as root, run %s",
		r.UID, r.GID, remedy)
}
