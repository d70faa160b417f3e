package main

import (
	"bytes"
	"fmt"
	"strings"
	"unicode/utf8"
)

// unfinishedBytesMax is the length at which a line of output is printed without its end.
const unfinishedBytesMax = 16 << 10

// runFollower prints the lines of -follow. Each begins with the name of a member, and output is
// printed in whole lines, so that members do not garble each other. A nil one prints nothing.
type runFollower struct {
	print       func(text string)
	nameColumns int
	unfinished  map[string][]byte // the last line of each member, until it has its end
}

// state prints what a member does now.
func (f *runFollower) state(member, text string) {
	if f != nil {
		f.printLines(member, ">", []string{printable(text)})
	}
}

// output prints the lines that new output completes. omitted bytes were lost before it.
func (f *runFollower) output(member string, omitted int64, output []byte) {
	if f == nil {
		return
	}
	if omitted > 0 {
		f.flush(member)
	}
	output = append(f.unfinished[member], output...)
	end := bytes.LastIndexByte(output, '\n') + 1
	if len(output)-end >= unfinishedBytesMax {
		end = len(output)
		// The rest of a character arrives with the next output.
		for n := 1; n < utf8.UTFMax; n++ {
			if !utf8.FullRune(output[len(output)-n:]) {
				end = len(output) - n
			}
		}
	}
	f.printLines(member, "|", outputLines(omitted, output[:end]))
	f.unfinished[member] = bytes.Clone(output[end:])
}

// flush prints the unfinished line of a member.
func (f *runFollower) flush(member string) {
	if f != nil {
		f.printLines(member, "|", outputLines(0, f.unfinished[member]))
		delete(f.unfinished, member)
	}
}

func (f *runFollower) printLines(member, mark string, lines []string) {
	var b strings.Builder
	for _, line := range lines {
		b.WriteString(strings.TrimRight(fmt.Sprintf("%-*s %s %s", f.nameColumns, printable(member), mark, line), " ") + "\n")
	}
	if len(lines) > 0 {
		f.print(b.String())
	}
}
