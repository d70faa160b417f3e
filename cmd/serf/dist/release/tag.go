package main

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

// sourceTagPrefix precedes the version in the tag of the commit that a release was made from. The
// script "version" needs that tag, because the release itself is on no branch.
const sourceTagPrefix = "source/"

// checkout is a copy of the commit HEAD of the repository in the working directory. It has an index
// of its own, so that the user's index and files are not changed.
type checkout struct {
	temporary string // contains the files and the index
}

func newCheckout() (checkout, error) {
	temporary, err := os.MkdirTemp("", "serf-module-")
	if err != nil {
		return checkout{}, err
	}
	c := checkout{temporary}
	if err = os.Mkdir(c.files(), 0o755); err == nil {
		_, err = c.git(nil, "read-tree", "--reset", "-u", "HEAD")
	}
	if err != nil {
		c.remove()
	}
	return c, err
}

func (c checkout) files() string { return filepath.Join(c.temporary, "files") }

func (c checkout) remove() { _ = os.RemoveAll(c.temporary) }

// git runs a command of git with additional variables, and returns its output. The copy has all
// files as they were committed, whatever the user has chosen for their own files.
func (c checkout) git(env []string, args ...string) (string, error) {
	options := []string{"--work-tree=" + c.files(), "-c", "core.autocrlf=false", "-c", "core.eol=lf", "-c", "core.sparseCheckout=false"}
	cmd := exec.Command("git", append(options, args...)...)
	cmd.Env = append(append(os.Environ(), env...), "GIT_INDEX_FILE="+filepath.Join(c.temporary, "index"))
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("git %s: %w: %s", args[0], err, bytes.TrimSpace(stderr.Bytes()))
	}
	return strings.TrimSpace(string(out)), nil
}

// commit returns a new child of HEAD with the changed files. It has the committer and the time of
// HEAD, so that repeating a release results in the same commit.
func (c checkout) commit(message string) (string, error) {
	const format = "GIT_AUTHOR_NAME=%cn%nGIT_AUTHOR_EMAIL=%ce%nGIT_AUTHOR_DATE=%cI%n" +
		"GIT_COMMITTER_NAME=%cn%nGIT_COMMITTER_EMAIL=%ce%nGIT_COMMITTER_DATE=%cI"
	identity, err := c.git(nil, "log", "-1", "--no-show-signature", "--format="+format)
	if err != nil {
		return "", err
	}
	if _, err := c.git(nil, "add", "--update"); err != nil {
		return "", err
	}
	tree, err := c.git(nil, "write-tree")
	if err != nil {
		return "", err
	}
	return c.git(strings.Split(identity, "\n"), "commit-tree", "-p", "HEAD", "-m", message, tree)
}

// headHasTag reports whether the tag names the commit HEAD.
func (c checkout) headHasTag(tag string) bool {
	found, err := c.git(nil, "tag", "--list", "--points-at=HEAD", tag)
	return err == nil && found == tag
}

// tag commits the files as a version of the module at path, and tags that commit and HEAD. It moves
// no tag, because others may have fetched it.
func (c checkout) tag(path, version string) error {
	commit, err := c.commit("release: " + path + " " + version)
	if err != nil {
		return err
	}
	head, err := c.git(nil, "rev-parse", "HEAD")
	if err != nil {
		return err
	}
	tags := [][2]string{{version, commit}, {sourceTagPrefix + version, head}}
	for _, tag := range tags {
		if old, err := c.git(nil, "rev-parse", "--verify", "refs/tags/"+tag[0]); err == nil && old != tag[1] {
			return fmt.Errorf("the tag %s points to a different commit\nUse a new VERSION, or remove the tags if they "+
				"were never published: git tag -d %s %s", tag[0], tags[0][0], tags[1][0])
		}
	}
	for _, tag := range tags {
		if _, err := c.git(nil, "update-ref", "refs/tags/"+tag[0], tag[1]); err != nil {
			return err
		}
	}
	return nil
}
