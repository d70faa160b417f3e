package experiment

import (
	"serf/membership"
	"serf/sim/experiment/internal/setting"
)

// Setting is the Name of a protocol parameter and its Value.
type Setting = setting.Setting

// Settings replace the protocol parameters of a profile. The last one of each name counts. They
// have these methods:
//
//	String() string                              // in the format of ParseSettings
//	Tuned(c membership.Config) membership.Config // c with the settings
type Settings = setting.Settings

// ParseSettings parses a list such as "probe_interval=2s,suspicion_mult=5". It checks each value
// alone; Params.Check checks them together.
func ParseSettings(text string) (Settings, error) { return setting.Parse(text) }

// SettingsOf returns the settings in which c differs from its profile.
func SettingsOf(c membership.Config, profile string) Settings { return setting.Of(c, profile) }
