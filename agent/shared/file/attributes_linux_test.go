package file

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"

	"serf/sim/testutil"
)

func TestReplacedFileGainsNoACLFromItsDirectory(t *testing.T) {
	// user::rw- user:33:r-- group::r-- mask::r-- other::---
	const acl = "\x02\x00\x00\x00" + "\x01\x00\x06\x00\xff\xff\xff\xff" + "\x02\x00\x04\x00\x21\x00\x00\x00" +
		"\x04\x00\x04\x00\xff\xff\xff\xff" + "\x10\x00\x04\x00\xff\xff\xff\xff" + "\x20\x00\x00\x00\xff\xff\xff\xff"
	dir := t.TempDir()
	old, created := filepath.Join(dir, "old"), filepath.Join(dir, "created")
	testutil.WriteFile(t, old, "old")
	testutil.Require(t, os.Chmod(old, 0o640))
	err := unix.Setxattr(dir, "system.posix_acl_default", []byte(acl), 0)
	if errors.Is(err, errors.ErrUnsupported) {
		testutil.NeedFeature(t, "extended attributes", err)
	}
	testutil.Require(t, err)
	for path, wantsACL := range map[string]bool{old: false, created: true} {
		testutil.Require(t, ReplaceShared(path, []byte("new"), nil, 0o644))
		_, err := unix.Getxattr(path, aclAttribute, nil)
		testutil.Want(t, path+" has an ACL", err == nil, wantsACL)
	}
}

func TestReplacedFileKeepsItsACLAndAttributes(t *testing.T) {
	attributes := map[string][]byte{
		"user.origin": []byte("ansible"),
		// user::rw- user:33:r-- group::--- mask::r-- other::---
		aclAttribute: []byte("\x02\x00\x00\x00" + "\x01\x00\x06\x00\xff\xff\xff\xff" + "\x02\x00\x04\x00\x21\x00\x00\x00" +
			"\x04\x00\x00\x00\xff\xff\xff\xff" + "\x10\x00\x04\x00\xff\xff\xff\xff" + "\x20\x00\x00\x00\xff\xff\xff\xff"),
	}
	for name, replace := range map[string]func(string) error{
		"private": func(path string) error { return Replace(path, []byte("new")) },
		"deleted": func(path string) error {
			last := RightsOf(path)
			// With a second name, the new file cannot get the number of the old one.
			testutil.Require(t, os.Rename(path, path+".old"))
			return errors.Join(ReplaceShared(path, []byte("new"), last, 0o644),
				unix.Setxattr(path, "user.origin", attributes["user.origin"], 0))
		},
		"public": func(path string) error { return ReplaceShared(path, []byte("new"), nil, 0o644) },
	} {
		t.Run(name, func(t *testing.T) {
			path := filepath.Join(t.TempDir(), "file")
			testutil.WriteFile(t, path, "old")
			for key, value := range attributes {
				err := unix.Setxattr(path, key, value, 0)
				if errors.Is(err, errors.ErrUnsupported) {
					testutil.NeedFeature(t, "extended attributes", err)
				}
				testutil.Require(t, err)
			}
			before, err := os.Stat(path)
			testutil.Require(t, err)
			testutil.Require(t, replace(path))
			after, err := os.Stat(path)
			testutil.Require(t, err)
			testutil.Want(t, "overwritten in place", os.SameFile(before, after), false)
			testutil.Want(t, "mode", after.Mode(), 0o640)
			for key, want := range attributes {
				got := make([]byte, len(want))
				if _, err := unix.Getxattr(path, key, got); err != nil || !bytes.Equal(got, want) {
					t.Errorf("%s: got %q, %v, want %q", key, got, err, want)
				}
			}
		})
	}
}
