package httpapi

import (
	"strconv"
	"strings"
)

// Exposition builds a response in the text format 0.0.4 of Prometheus.
type Exposition struct {
	text []byte
	name string // of the current metric
}

// Gauge begins a metric whose value can fall. Its samples follow.
func (e *Exposition) Gauge(name, help string) *Exposition { return e.begin(name, "gauge", help) }

// Counter begins a metric that only grows. Its name ends in _total. Its samples follow.
func (e *Exposition) Counter(name, help string) *Exposition { return e.begin(name, "counter", help) }

func (e *Exposition) begin(name, kind, help string) *Exposition {
	e.name = name
	e.text = append(e.text, "# HELP "+name+" "+escapeHelp.Replace(help)+"\n# TYPE "+name+" "+kind+"\n"...)
	return e
}

var (
	escapeHelp  = strings.NewReplacer(`\`, `\\`, "\n", `\n`)
	escapeLabel = strings.NewReplacer(`\`, `\\`, "\n", `\n`, `"`, `\"`)
)

// Sample adds a sample of the current metric. labels are names, each followed by its value.
func (e *Exposition) Sample(value float64, labels ...string) *Exposition {
	e.text = append(e.text, e.name...)
	for i, separator := 0, byte('{'); i+1 < len(labels); i, separator = i+2, ',' {
		e.text = append(e.text, separator)
		e.text = append(e.text, labels[i]+`="`+escapeLabel.Replace(strings.ToValidUTF8(labels[i+1], "\ufffd"))+`"`...)
	}
	if len(labels) > 1 {
		e.text = append(e.text, '}')
	}
	e.text = append(e.text, ' ')
	e.text = strconv.AppendFloat(e.text, value, 'g', -1, 64)
	e.text = append(e.text, '\n')
	return e
}

// Count adds a sample of the current metric from a counter.
func (e *Exposition) Count(n uint64, labels ...string) *Exposition {
	return e.Sample(float64(n), labels...)
}
