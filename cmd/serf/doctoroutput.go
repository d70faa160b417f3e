package main

import (
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode"

	"serf/agent/doctor"
	"serf/cmd/serf/internal/display"
)

// doctorOutput prints findings: into a pipe as they arrive, and otherwise at the end.
type doctorOutput struct {
	program                *program
	started                time.Time
	json, terminal, colour bool
	report                 doctor.Report
}

func (p *program) newDoctorOutput(json bool) *doctorOutput {
	o := &doctorOutput{program: p, started: time.Now(), json: json, colour: p.colours(p.stdout)}
	if o.terminal = !json && (p.terminal || isTerminal(p.stdout)); o.terminal {
		p.progress("Testing for up to 10 seconds ...")
	}
	return o
}

func (o *doctorOutput) found(c doctor.Check) {
	o.report.Add(c)
	if !o.json && !o.terminal {
		o.print(c)
	}
}

func (o *doctorOutput) print(c doctor.Check) {
	fmt.Fprintf(o.program.stdout, "%s  %-13s  %s\n", o.label(c.Result), c.ID, printable(c.Text))
	if c.Remedy == "" {
		return
	}
	steps := []string{c.Remedy}
	if o.terminal {
		steps = remedySteps(c.Remedy)
	}
	heading := "remedy:"
	for _, step := range steps {
		fmt.Fprintf(o.program.stdout, "      %-13s  %s\n", heading, printable(step))
		heading = ""
	}
}

// remedySteps splits a remedy at each "; " that is not part of a quoted word.
func remedySteps(remedy string) (steps []string) {
	var quote, previous rune
	start := 0
	for i, r := range remedy {
		switch {
		case previous == '\\' && quote != '\'':
			r = 0 // escaped
		case quote != 0:
			if r == quote {
				quote = 0
			}
		case r == '"', r == '\'' && !unicode.IsLetter(previous): // not an apostrophe
			quote = r
		case r == ' ' && previous == ';':
			steps, start = append(steps, remedy[start:i-1]), i+1
		}
		previous = r
	}
	return append(steps, remedy[start:])
}

// label returns the four characters that begin a line.
func (o *doctorOutput) label(r doctor.Result) string {
	label, colour := string(r), 0
	switch r {
	case doctor.OK:
		colour = 32 // green
	case doctor.Warn:
		colour = 33 // yellow
	case doctor.Fail:
		label, colour = "FAIL", 31 // red
	}
	label = fmt.Sprintf("%-4s", label)
	if !o.colour || colour == 0 {
		return label
	}
	return fmt.Sprintf("\x1b[%dm%s\x1b[0m", colour, label)
}

// printSorted prints one line for all checks that have passed, and ends with the problems, worst
// first. Findings about a named member and about earlier failures keep their lines.
func (o *doctorOutput) printSorted() {
	var passed []string
	rest := slices.DeleteFunc(slices.Clone(o.report.Checks), func(c doctor.Check) bool {
		isFolded := c.Result == doctor.OK && c.Member == "" && c.ID != "failures"
		if isFolded && !slices.Contains(passed, c.ID) {
			passed = append(passed, c.ID)
		}
		return isFolded
	})
	// "ok peer" would contradict a problem with another member.
	passed = slices.DeleteFunc(passed, func(id string) bool {
		return slices.ContainsFunc(rest, func(c doctor.Check) bool {
			return c.ID == id && (c.Result == doctor.Fail || c.Result == doctor.Warn)
		})
	})
	if len(passed) > 0 {
		fmt.Fprintf(o.program.stdout, "%s  %s\n", o.label(doctor.OK), strings.Join(passed, ", "))
	}
	for _, result := range []doctor.Result{doctor.OK, doctor.Skip, doctor.Fail, doctor.Warn} {
		for _, c := range rest {
			if c.Result == result {
				o.print(c)
			}
		}
	}
}

// verdict returns the conclusion of a run in a few words.
func (o *doctorOutput) verdict() string {
	switch r := &o.report; {
	case r.Fail > 0:
		return "Something is broken; begin with the first FAIL"
	case r.Warn > 0:
		return "No test has failed, but read the warnings"
	case slices.ContainsFunc(r.Checks, func(c doctor.Check) bool { return c.ID == "agent" }):
		return "No problem found on this host; no agent was tested"
	}
	return "No problem found"
}

// counts returns the last line of the output.
func (o *doctorOutput) counts() string {
	r := &o.report
	counts := []string{fmt.Sprint(r.Fail, " failed"), display.Count(r.Warn, "warning"), fmt.Sprint(r.OK, " ok"), fmt.Sprint(r.Skip, " skipped")}
	counts = slices.DeleteFunc(counts, func(text string) bool { return strings.HasPrefix(text, "0 ") })
	return fmt.Sprintf("%s in %.1f s", strings.Join(counts, ", "), r.Seconds)
}

// finish prints the end of the output and returns the exit status.
func (o *doctorOutput) finish() error {
	o.report.Seconds = time.Since(o.started).Seconds()
	switch {
	case o.json:
		if err := writeJSON(o.program.stdout, &o.report); err != nil {
			return err
		}
	case o.terminal:
		o.printSorted()
		fmt.Fprintf(o.program.stdout, "%s (%s).\n", o.verdict(), o.counts())
	default:
		fmt.Fprintln(o.program.stdout, o.counts())
	}
	if o.report.Fail > 0 {
		return exit{status: exitFailure}
	}
	return nil
}
