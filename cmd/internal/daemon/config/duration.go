package config

import (
	"strings"
	"time"
)

// durationMax replaces longer durations. Sums and multiples of configured durations must not
// overflow, as they would with the maximum of 292 years.
const durationMax = 10 * 365 * 24 * time.Hour

// ParseDuration is time.ParseDuration for settings. Durations of more than ten years become ten
// years.
func ParseDuration(text string) (time.Duration, error) {
	d, err := time.ParseDuration(text)
	return max(-durationMax, min(d, durationMax)), err
}

// shortDuration formats d without units that are zero: 24h, not 24h0m0s.
func shortDuration(d time.Duration) string {
	s := d.String()
	for _, zero := range []string{"m0s", "h0m"} {
		if strings.HasSuffix(s, zero) {
			s = strings.TrimSuffix(s, zero[1:])
		}
	}
	return s
}
