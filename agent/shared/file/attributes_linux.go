package file

import (
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"

	"golang.org/x/sys/unix"
)

const (
	// attributeBytesMax is Linux's limit for one extended attribute, and for the list of names.
	attributeBytesMax = 64 << 10
	aclAttribute      = "system.posix_acl_access"
)

// contentAttributes describe or certify the content of a file, and would be wrong for another one.
var contentAttributes = []string{"security.capability", "security.evm", "security.ima"}

// inheritAttributes gives a file the extended attributes of old, as far as this user may set them.
// Only the loss of an ACL is an error: its users would lose their access, and the group would get
// the rights of its mask.
func inheritAttributes(path, old string) error {
	if _, err := unix.Getxattr(old, aclAttribute, nil); errors.Is(err, unix.ENODATA) {
		_ = setACL(path, nil)
	}
	size, err := unix.Listxattr(old, nil)
	if err != nil || size == 0 {
		return nil // the file system has no such attributes, or the file has none
	}
	buffer := make([]byte, attributeBytesMax)
	size, err = unix.Listxattr(old, buffer)
	if err != nil {
		return nil
	}
	for name := range strings.SplitSeq(string(buffer[:size]), "\x00") {
		if name == "" || slices.Contains(contentAttributes, name) {
			continue
		}
		size, err := unix.Getxattr(old, name, buffer)
		if err == nil {
			err = unix.Setxattr(path, name, buffer[:size], 0)
		}
		switch {
		case err == nil || name != aclAttribute:
			// The attribute was copied, or its loss takes no access away.
		case errors.Is(err, unix.ENOSPC):
			return &fs.PathError{Op: "copy ACL to", Path: path, Err: err}
		default:
			// A container cannot name users that it does not map. Replace then overwrites the file.
			return fmt.Errorf("copy ACL to %s: %v: %w", path, err, fs.ErrPermission)
		}
	}
	return nil
}

// aclOf returns the ACL of a file, or nil.
func aclOf(path string) []byte {
	buffer := make([]byte, attributeBytesMax)
	size, err := unix.Getxattr(path, aclAttribute, buffer)
	if err != nil {
		return nil
	}
	return slices.Clone(buffer[:size])
}

// setACL gives a file the result of aclOf. The caller is the file's owner, or root.
func setACL(path string, acl []byte) error {
	if acl != nil {
		return unix.Setxattr(path, aclAttribute, acl, 0)
	}
	// A default ACL of the directory would give its users the rights of the group. An error means
	// that there is no ACL to remove.
	_ = unix.Removexattr(path, aclAttribute)
	return nil
}
