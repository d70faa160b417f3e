package render

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"text/template"
	"text/template/parse"
)

const (
	// depthMax limits nested calls of templates. A template may recurse over 5,000 servers.
	depthMax = 10_000
	// heldBytesMax limits the strings that these calls hold together.
	heldBytesMax = 8 * textBytesMax
)

// guard limits the time and memory of one execution. Package template has no such limits, so
// addGuards puts calls of the guard into each loop and each template. The package is used anyway,
// because users know its language.
//
// A guard that stops an execution makes its loops break and its templates return. An error would
// take minutes to pass through thousands of nested loops.
type guard struct {
	ctx     context.Context
	err     error // why the execution has to stop
	largest []int // for each call in progress, the length of the longest string that it has made
	held    int   // the sum of largest
}

// addGuards changes all templates of t. Their text cannot call the guard, because it was parsed
// without these functions.
func addGuards(t *template.Template) {
	const text = `{{if guardEnter}}{{guardLeave}}{{end}}{{range .}}{{if guardStops}}{{break}}{{end}}{{end}}`
	nodes := template.Must(template.New("guard").Funcs(new(guard).hooks()).Parse(text)).Root.Nodes
	call, loop := nodes[0].(*parse.IfNode), nodes[1].(*parse.RangeNode)
	for _, part := range t.Templates() {
		walk(part.Root, func(n parse.Node) {
			if n, isLoop := n.(*parse.RangeNode); isLoop {
				n.List.Nodes = append([]parse.Node{loop.List.Nodes[0]}, n.List.Nodes...)
			}
		})
		body := call.Copy().(*parse.IfNode)
		body.List.Nodes = append(part.Root.Nodes, body.List.Nodes...)
		part.Root.Nodes = []parse.Node{body}
	}
}

func (g *guard) hooks() template.FuncMap {
	return template.FuncMap{"guardEnter": g.enter, "guardLeave": g.leave, "guardStops": g.stops}
}

// stringFunctions returns the functions that make strings, among them those that are built into
// package template. A variable that is doubled in a loop would otherwise fill the memory.
func (g *guard) stringFunctions() template.FuncMap {
	limited := func(f func(...any) string) func(...any) string {
		return func(args ...any) string {
			sum, _ := sizesOf(args)
			return g.build(sum, func() string { return f(args...) })
		}
	}
	return template.FuncMap{
		"print": limited(fmt.Sprint), "println": limited(fmt.Sprintln), "printf": g.printf, "replaceAll": g.replaceAll,
		"html": limited(template.HTMLEscaper), "js": limited(template.JSEscaper), "urlquery": limited(template.URLQueryEscaper),
	}
}

// stop makes the execution end with err, unless it has an earlier reason.
func (g *guard) stop(err error) {
	if g.err == nil {
		g.err = err
	}
}

func (g *guard) stops() bool {
	if g.ctx.Err() != nil {
		g.stop(context.Cause(g.ctx))
	}
	return g.err != nil
}

func (g *guard) enter() bool {
	if len(g.largest) == depthMax {
		g.stop(fmt.Errorf("the template nests more than %d calls; does it call itself endlessly?", depthMax))
	}
	if g.stops() {
		return false
	}
	g.largest = append(g.largest, 0)
	return true
}

func (g *guard) leave() string {
	last := len(g.largest) - 1
	g.held, g.largest = g.held-g.largest[last], g.largest[:last]
	return ""
}

// errTooLarge is the error for the text, and for the strings that a template makes.
var errTooLarge = fmt.Errorf("the template produces more than %d bytes", textBytesMax)

// build returns the result of f, whose length is about estimate, unless it exceeds a limit.
func (g *guard) build(estimate int64, f func() string) string {
	if estimate > heldBytesMax {
		g.stop(errTooLarge)
	}
	if g.stops() {
		return ""
	}
	text, largest := f(), &g.largest[len(g.largest)-1]
	g.held += max(0, len(text)-*largest)
	*largest = max(*largest, len(text))
	if len(text) > textBytesMax || g.held > heldBytesMax {
		g.stop(errTooLarge)
		return ""
	}
	return text
}

// wideVerb matches the width or precision of a verb if it can be above 999.
var wideVerb = lazyRegexp(`%[^a-zA-Z%]*?(\d{4,}|\*)`)

func (g *guard) printf(format string, args ...any) string {
	const widthMax = 1_000_000 // of package fmt
	_, largest := sizesOf(args)
	estimate := int64(strings.Count(format, "%")) * largest
	for _, match := range wideVerb().FindAllStringSubmatch(format, heldBytesMax/1000) {
		width, err := strconv.ParseInt(match[1], 10, 32)
		if err != nil {
			width = widthMax
		}
		estimate += width
	}
	return g.build(estimate, func() string { return fmt.Sprintf(format, args...) })
}

// replaceAll has its subject last, so that it can follow a pipe.
func (g *guard) replaceAll(old, replacement, text string) string {
	estimate := int64(strings.Count(text, old)) * int64(len(replacement))
	return g.build(estimate, func() string { return strings.ReplaceAll(text, old, replacement) })
}

// sizesOf returns the total and the greatest length of the strings in args.
func sizesOf(args []any) (sum, largest int64) {
	for _, arg := range args {
		text, _ := arg.(string)
		sum, largest = sum+int64(len(text)), max(largest, int64(len(text)))
	}
	return sum, largest
}
