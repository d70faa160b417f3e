package report

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"unicode/utf8"
)

// LineWidth is the maximum width of text output. Only commands can be longer, so that they can be
// copied.
const LineWidth = 100

// columnGap separates columns, and indents the further lines of a cell.
const columnGap = "  "

func (r *Report) writeText(w io.Writer) {
	title := r.Title
	if r.Variant != "" {
		title += ": " + r.Variant
	}
	writeTitle(w, title, r.Setting)
	if len(r.Tables) > 0 {
		writeTables(w, r.Tables)
	} else {
		r.writeFigures(w)
	}
	for _, note := range r.Notes {
		writeNote(w, note)
	}
	if r.Partial != "" {
		writeWrapped(w, "", "interrupted: "+r.Partial)
	}
}

// writeNote writes an empty line and a note. A command at its end gets a line of its own, so that
// it can be copied.
func writeNote(w io.Writer, note string) {
	if text, command, found := strings.Cut(note, ReplayPrefix); found {
		writeWrapped(w, "", text)
		fmt.Fprintln(w, "replay:", command)
	} else if text, command, found := strings.Cut(note, CommandPrefix); found {
		writeWrapped(w, "", text+strings.TrimSpace(CommandPrefix))
		fmt.Fprintln(w, command)
	} else {
		writeWrapped(w, "", note)
	}
}

// writeTitle writes a title, settings and an empty line. It breaks settings after commas if it can.
func writeTitle(w io.Writer, title string, settings ...string) {
	writeWrapped(w, title)
	for _, setting := range settings {
		line := ""
		for part := range strings.SplitAfterSeq(setting, ", ") {
			if line != "" && utf8.RuneCountInString(strings.TrimSpace(line+part)) > LineWidth {
				writeWrapped(w, strings.TrimSpace(line))
				line = ""
			}
			line += part
		}
		writeWrapped(w, line)
	}
	fmt.Fprintln(w)
}

// writeFigures writes a row for each figure and each expected value, with aligned numbers.
func (r *Report) writeFigures(w io.Writer) {
	digits := 0
	for _, f := range r.Figures {
		if f.Measured() {
			digits = max(digits, len(f.notation().number(f.Value)))
		}
	}
	aligned := func(amount string) string {
		number, _, _ := strings.Cut(amount, " ")
		return strings.Repeat(" ", max(0, digits-len(number))) + amount
	}
	var rows [][]string
	for _, f := range r.Figures {
		row := []string{f.Label(), aligned(f.amount())}
		if f.Bounded() {
			row = append(row, f.bounds())
		}
		rows = append(rows, row)
		if f.Source != "" {
			rows = append(rows, []string{columnGap + "expected: " + f.Source, aligned(f.expected())})
		}
	}
	WriteColumns(w, rows)
}

func writeTables(w io.Writer, tables []Table) {
	for i, t := range tables {
		if i > 0 {
			fmt.Fprintln(w)
		}
		writeWrapped(w, t.Title)
		var rows [][]string
		for _, row := range append([][]string{t.Head}, t.Rows...) {
			rows = append(rows, append([]string{""}, row...)) // the empty column indents the table
		}
		WriteColumns(w, rows)
	}
}

// WriteColumns writes rows in aligned columns. It wraps cells so that lines fit LineWidth. The
// caller must check the errors of w.
func WriteColumns(w io.Writer, rows [][]string) {
	widths := columnWidths(rows)
	for _, row := range rows {
		cells, height := make([][]string, len(row)), 0
		for k, text := range row {
			cells[k] = wrap(text, widths[k], columnGap)
			height = max(height, len(cells[k]))
		}
		for i := range height {
			var line strings.Builder
			for k, cell := range cells {
				text := ""
				if i < len(cell) {
					text = cell[i]
				}
				fmt.Fprintf(&line, "%-*s%s", widths[k], text, columnGap)
			}
			fmt.Fprintln(w, strings.TrimRight(line.String(), " "))
		}
	}
}

// columnWidths returns the widths of the columns. It narrows the widest ones until all fit
// LineWidth.
func columnWidths(rows [][]string) (widths []int) {
	for _, row := range rows {
		for k, text := range row {
			if k == len(widths) {
				widths = append(widths, 0)
			}
			widths[k] = max(widths[k], utf8.RuneCountInString(text))
		}
	}
	total := -len(columnGap)
	for _, width := range widths {
		total += width + len(columnGap)
	}
	for ; total > LineWidth; total-- {
		widths[slices.Index(widths, slices.Max(widths))]--
	}
	return widths
}

// writeWrapped writes each text as a paragraph that fits LineWidth.
func writeWrapped(w io.Writer, texts ...string) {
	for _, text := range texts {
		fmt.Fprintln(w, strings.Join(wrap(text, LineWidth, ""), "\n"))
	}
}

// wrap breaks text at spaces into lines of the given width. All but the first start with indent.
// A word that is too long has a line of its own.
func wrap(text string, width int, indent string) (lines []string) {
	for utf8.RuneCountInString(text) > width {
		start := len(text) - len(strings.TrimLeft(text, " "))
		end := max(start, len(string([]rune(text)[:max(0, width)+1])))
		cut := strings.LastIndex(text[start:end], " ")
		if cut < 0 {
			cut = strings.Index(text[start:], " ")
		}
		if cut < 0 {
			break
		}
		lines = append(lines, text[:start+cut])
		text = indent + strings.TrimLeft(text[start+cut:], " ")
	}
	return append(lines, text)
}

// ReplayPrefix precedes the command that repeats a trial, at the end of a note.
const ReplayPrefix = "; replay: "

// CommandPrefix precedes any other command at the end of a note.
const CommandPrefix = ", run: "
