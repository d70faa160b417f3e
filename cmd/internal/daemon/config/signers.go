package config

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"serf/cmd/internal/run/sshsig"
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

// signersWarnings describes the parts of the allowed signers file that allow nothing, and the
// handlers that no key may start.
func (c Config) signersWarnings() []string {
	signers, err := sshsig.ReadSigners(c.AllowedSignersFile)
	switch {
	case errors.Is(err, sshsig.ErrWritable):
		return []string{err.Error()}
	case err != nil: // there is no file, or checkSigners reports the error
		return nil
	}
	warnings := firstWarnings(signers.Problems)
	for _, name := range c.signedHandlers() {
		if !signers.Allows(name, time.Now()) {
			warnings = append(warnings, fmt.Sprintf("no key in %s is allowed to start the handler %q; see the manual: run.md#signed-handlers",
				c.AllowedSignersFile, name))
		}
	}
	return unique(warnings)
}

// signedHandlers returns the names of the handlers that need a signature.
func (c Config) signedHandlers() (names []string) {
	for _, text := range c.EventHandlers {
		if filters, _, found := strings.Cut(text, "="); found && strings.HasPrefix(filters, "run:") {
			names = append(names, strings.Split(strings.ReplaceAll(filters, "run:", ""), ",")...)
		}
	}
	for _, service := range c.ReleaseServices() {
		names = append(names, releasePrefix+service)
	}
	return names
}

// SignerRights describes which signed handlers each line of the allowed signers file allows now,
// and which other users can change the file. It returns nil without a usable file.
func (c Config) SignerRights() []string {
	signers, err := sshsig.ReadSigners(c.AllowedSignersFile)
	if err != nil {
		return nil
	}
	rights := signers.Rights(c.signedHandlers(), time.Now())
	if editors := sshsig.OtherEditors(c.AllowedSignersFile); editors != "" {
		rights = append(rights, fmt.Sprintf("%s can be changed by %s", c.AllowedSignersFile, editors))
	}
	return rights
}
