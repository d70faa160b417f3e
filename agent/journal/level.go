package journal

import (
	"fmt"
	"slices"
	"strings"
)

// Level is the severity of a line. A higher level is more severe.
type Level uint8

// The levels, lowest first.
const (
	Trace Level = iota
	Debug
	Info
	Warn
	Err
	// NoLevel is the level of lines without a level. Every sink gets them.
	NoLevel
)

var levelNames = [...]string{"TRACE", "DEBUG", "INFO", "WARN", "ERR"}

// String returns the name in capitals, or "" for NoLevel.
func (l Level) String() string {
	if int(l) < len(levelNames) {
		return levelNames[l]
	}
	return ""
}

// ParseLevel returns the level with the given name, in any case. Its error has the text of
// HashiCorp Serf.
func ParseLevel(name string) (Level, error) {
	upper := strings.ToUpper(name)
	if l := slices.Index(levelNames[:], upper); l >= 0 {
		return Level(l), nil
	}
	//lint:ignore ST1005 scripts match on this text
	return 0, fmt.Errorf("Invalid log level: %s. Valid log levels are: %v", upper, levelNames)
}
