package file

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
)

// CheckCreate returns the *fs.PathError that creating a file at path would return, if this process
// lacks the rights. It changes nothing, and does not check whether the file exists.
func CheckCreate(path string) error {
	path, err := Target(path)
	if err != nil {
		return err
	}
	return openError(path, canCreate(filepath.Dir(path)))
}

// CheckReplace returns an error if Replace cannot write the file at path. It changes nothing.
func CheckReplace(path string) error {
	if err := checkNotDevice(path); err != nil {
		return err
	}
	err := CheckCreate(path)
	if err != nil && canWrite(path) == nil {
		return nil // Replace overwrites the file in place
	}
	return err
}

// openError converts err to an error of opening path.
func openError(path string, err error) error {
	if err == nil {
		return nil
	}
	if p, ok := err.(*fs.PathError); ok {
		err = p.Err
	}
	return &fs.PathError{Op: "open", Path: path, Err: err}
}

// checkNotDevice returns an error if path is a device. A process that runs as root would otherwise
// replace /dev/null with a regular file.
func checkNotDevice(path string) error {
	if info, err := os.Stat(path); err == nil && info.Mode()&fs.ModeDevice != 0 {
		return &fs.PathError{Op: "replace", Path: path, Err: errors.New("not a regular file")}
	}
	return nil
}
