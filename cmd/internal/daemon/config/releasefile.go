package config

import (
	"errors"
	"fmt"

	"serf/agent/shared/diskwait"
	"serf/cmd/internal/run/releasefile"
)

// checkReleaseFile returns an error if release_file names the file of another program. A file that
// cannot be read, as on a hung disk, is not an error, because it must not block a reload.
func (c Config) checkReleaseFile() error {
	found, _ := diskwait.Look("content of "+c.ReleaseFile, func() error { return releasefile.Check(c.ReleaseFile) })
	if errors.Is(found, releasefile.ErrForeign) {
		return fmt.Errorf("cannot use release_file %q: %w", c.ReleaseFile, found)
	}
	return nil
}
