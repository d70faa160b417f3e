package render

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"text/template"
	"text/template/parse"

	"serf/agent/file"
	"serf/agent/internal/serverlist"
)

const (
	// templateBytesMax and textBytesMax keep a wrong path or a long loop from filling the memory.
	templateBytesMax = 1 << 20
	textBytesMax     = 32 << 20
	// sampleServers is the length of the lists in a trial. A template may index the first few.
	sampleServers = 16
	// membersKey is the key of the members in lists. No service can have this name.
	membersKey = "(members)"
)

// layout is a template that has passed its trial.
type layout struct {
	template    *template.Template
	usesMembers bool
}

// readLayout reads a template, and finds its mistakes before it meets real servers.
func readLayout(path string, c checks) (*layout, error) {
	text, err := file.ReadText(path, templateBytesMax)
	if err != nil {
		return nil, fmt.Errorf("cannot read -template: %w", err)
	}
	if len(bytes.TrimSpace(text)) == 0 {
		return nil, fmt.Errorf("the template %q is empty", path)
	}
	t, err := template.New(path).Funcs(new(page).functions()).Parse(string(text))
	if err != nil && bytes.ContainsRune(text, '\u00a0') { // they are invisible in an editor
		return nil, fmt.Errorf("%w; the file has no-break spaces (U+00A0), as in text from a web page", err)
	}
	if err != nil {
		return nil, err
	}
	l := &layout{template: t}
	for _, part := range t.Templates() {
		walk(part.Root, func(n parse.Node) {
			l.usesMembers = l.usesMembers || isFunction(n, "members")
			if mistake := mistakeIn(n, c); mistake != nil {
				location, _ := part.ErrorContext(n)
				err = cmp.Or(err, fmt.Errorf("template: %s: %w", location, mistake))
			}
		})
	}
	if err != nil {
		return nil, err
	}
	trial, err := l.fill(sampleLists(c))
	if err != nil {
		return nil, err
	}
	if len(trial.used) == 0 && len(bytes.TrimSpace(trial.text)) == 0 {
		return nil, fmt.Errorf("the template %q produces no text", path)
	}
	return l, nil
}

func sampleLists(c checks) lists {
	sample := list{isReady: true}
	for i := range byte(sampleServers) {
		addr := netip.AddrPortFrom(netip.AddrFrom4([4]byte{192, 0, 2, i + 1}), 80)
		sample.servers = append(sample.servers, serverlist.Server{Name: fmt.Sprintf("member-%02d.example.com", i), Addr: addr})
	}
	all := lists{membersKey: sample}
	for service := range c {
		all[service] = sample
	}
	return all
}

// mistakeIn finds unknown fields and services, also in the branches that a trial does not take.
func mistakeIn(n parse.Node, c checks) error {
	var fields []string
	switch n := n.(type) {
	case *parse.FieldNode:
		fields = n.Ident
	case *parse.ChainNode:
		fields = n.Field
	case *parse.VariableNode:
		fields = n.Ident[1:]
	case *parse.CommandNode:
		if len(n.Args) < 2 || !isFunction(n.Args[0], "service") {
			return nil
		}
		if name, isLiteral := n.Args[1].(*parse.StringNode); isLiteral {
			if _, hasCheck := c[name.Text]; !hasCheck {
				return missingCheck(name.Text)
			}
		}
	}
	for _, field := range fields {
		if !slices.Contains(fieldNames, field) {
			return fmt.Errorf("unknown field .%s: want one of .%s", field, strings.Join(fieldNames, " ."))
		}
	}
	return nil
}

func missingCheck(service string) error {
	return fmt.Errorf("the service %q has no -check: want -check=%[2]s=/PATH, -check=%[2]s=tcp or -check=%[2]s=none", service, toWord(service))
}

func isFunction(n parse.Node, name string) bool {
	identifier, ok := n.(*parse.IdentifierNode)
	return ok && identifier.Ident == name
}

// walk visits n and all nodes below it.
func walk(n parse.Node, visit func(parse.Node)) {
	visit(n)
	var children []parse.Node
	switch n := n.(type) {
	case *parse.ListNode:
		if n != nil {
			children = n.Nodes
		}
	case *parse.PipeNode:
		for i := 0; n != nil && i < len(n.Cmds); i++ {
			children = append(children, n.Cmds[i])
		}
	case *parse.CommandNode:
		children = n.Args
	case *parse.ActionNode:
		children = []parse.Node{n.Pipe}
	case *parse.TemplateNode:
		children = []parse.Node{n.Pipe}
	case *parse.ChainNode:
		children = []parse.Node{n.Node}
	case *parse.IfNode:
		children = []parse.Node{n.Pipe, n.List, n.ElseList}
	case *parse.RangeNode:
		children = []parse.Node{n.Pipe, n.List, n.ElseList}
	case *parse.WithNode:
		children = []parse.Node{n.Pipe, n.List, n.ElseList}
	}
	for _, child := range children {
		walk(child, visit)
	}
}

// fill executes the template.
func (l *layout) fill(input lists) (*page, error) {
	p := &page{input: input, used: map[string][]server{}, kept: map[string]bool{}, badTags: map[badTag]bool{}}
	err := l.template.Funcs(p.functions()).Execute(p, struct{}{})
	if cause, ok := errors.AsType[unknownList](err); ok {
		return nil, cause // the template is not at fault
	}
	if err != nil {
		return nil, err
	}
	return p, nil
}
