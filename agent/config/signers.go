package config

import (
	"errors"
	"fmt"
	"strings"

	"serf/agent/internal/sshsig"
)

// checkSigners returns an error if a signed handler has no allowed signers file, or if the file
// cannot be read.
func (c Config) checkSigners() error {
	if c.AllowedSignersFile == "" {
		for _, text := range c.EventHandlers {
			if filters, _, found := strings.Cut(text, "="); found && strings.HasPrefix(filters, "run:") {
				return fmt.Errorf("%s needs allowed_signers_file", filters)
			}
		}
		return nil
	}
	if _, err := sshsig.ReadSigners(c.AllowedSignersFile); err != nil && !errors.Is(err, sshsig.ErrWritable) {
		return fmt.Errorf("invalid allowed_signers_file: %w", err)
	}
	return nil
}

// signersWarnings describes the parts of the allowed signers file that allow nothing.
func (c Config) signersWarnings() []string {
	signers, err := sshsig.ReadSigners(c.AllowedSignersFile)
	switch {
	case errors.Is(err, sshsig.ErrWritable):
		return []string{err.Error()}
	case err != nil: // there is no file, or checkSigners reports the error
		return nil
	}
	return signers.Problems
}
