package render

import "cmp"

// problems has what is wrong with a file at present. Each field is nil while its part works. The
// agent's reports are made from it, and never from the log.
type problems struct {
	text     error // the template fails, or waits for a list or a value
	file     error // the last write has failed
	reload   error // the last reload has failed
	agent    error // the agent's view is missing or doubtful
	values   error // the agent's values are missing
	template error // an edited template is not in use
	skipped  error // the last page lacks changes of values that the template cannot use
	state    error // the last save has failed
	// checks has the warning about the servers that fail -check, by service.
	checks map[string]error
}

func (p *problems) setCheck(service string, err error) {
	if p.checks == nil {
		p.checks = map[string]error{}
	}
	p.checks[service] = err
}

// stale returns why the program may lack the current text, or nil.
func (p *problems) stale() error { return cmp.Or(p.text, p.file, p.reload, p.agent, p.values) }

// isRejected reports whether stale returns a failed write or reload.
func (p *problems) isRejected() bool { return p.text == nil && cmp.Or(p.file, p.reload) != nil }

// textOf returns the text of err, or "" if that is nil.
func textOf(err error) string {
	if err == nil {
		return ""
	}
	return err.Error()
}
