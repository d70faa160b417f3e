package render

import (
	"cmp"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"text/template"
	"text/template/parse"

	"serf/agent/shared/addrlist"
)

// survey is what the text of a template shows, also about the branches that a trial does not take.
type survey struct {
	functions, fields map[string]bool
	services          map[string]bool // those that it names
	computesServices  bool            // a name is not a constant
	// emptyBranches has the location of an {{else}} for each service that is not optional.
	emptyBranches map[string]string
	// computedBranches has the same for names that are not constants, by their text, such as .Name.
	computedBranches map[string]string
	hasNoBreakSpaces bool
	// testedVariables has the environment variables that it tests with or, if or with.
	testedVariables map[string]bool
	// possibleSecrets counts the uses of env, except those whose name and value are both harmless,
	// and a secret in the text itself. note adds 1 for each identifier env, and subtracts 1 for
	// each harmless call, so the number is valid only after the whole template was walked.
	possibleSecrets int
	// namedVariables has all that it names with a constant.
	namedVariables map[string]bool
	// holders has the environment variables from which each template variable was computed. It
	// relies on walk, which visits an assignment before the later uses of its variable.
	holders map[string][]string
}

// surveyOf also returns the first unknown field or service.
func surveyOf(t *template.Template, c checks) (s survey, err error) {
	s = survey{
		functions: map[string]bool{}, fields: map[string]bool{}, services: map[string]bool{},
		emptyBranches: map[string]string{}, computedBranches: map[string]string{},
		testedVariables: map[string]bool{}, namedVariables: map[string]bool{}, holders: map[string][]string{},
	}
	for _, part := range t.Templates() {
		variables := map[string]*parse.PipeNode{}
		walk(part.Root, func(n parse.Node) {
			s.note(n)
			if call, branch := branchOnService(n, variables); call != nil && expectsEmptyList(branch) {
				location, _ := part.ErrorContext(n)
				s.noteEmptyBranch(call, location)
			}
		})
	}
	// This needs a second pass, because mistakeIn depends on the functions in all templates.
	for _, part := range t.Templates() {
		walk(part.Root, func(n parse.Node) {
			if mistake := s.mistakeIn(n, c); mistake != nil {
				location, _ := part.ErrorContext(n)
				err = cmp.Or(err, fmt.Errorf("template: %s: %w", location, mistake))
			}
		})
	}
	return s, err
}

func (s *survey) note(n parse.Node) {
	for _, field := range fieldsOf(n) {
		s.fields[field] = true
	}
	if name, isConstant := variableOf(n); isConstant {
		s.namedVariables[name] = true
		if addrlist.IsPlainSetting(name, os.Getenv(name)) {
			s.possibleSecrets--
		}
	}
	switch n := n.(type) {
	case *parse.IdentifierNode:
		s.functions[n.Ident] = true
		if n.Ident == "env" {
			s.possibleSecrets++
		}
	case *parse.TextNode:
		s.hasNoBreakSpaces = s.hasNoBreakSpaces || hasSpacingOf(string(n.Text), noBreakSpace)
	case *parse.IfNode:
		s.noteTest(n.Pipe)
	case *parse.WithNode:
		s.noteTest(n.Pipe)
	case *parse.PipeNode:
		for i := 0; n != nil && i < len(n.Decl); i++ {
			s.holders[n.Decl[i].Ident[0]] = append(s.holders[n.Decl[i].Ident[0]], s.variablesIn(n)...)
		}
	case *parse.CommandNode:
		if q, isConstant, _ := queryOf(n); isConstant {
			s.services[q.name] = true
		} else if isFunction(n.Args[0], "service") {
			s.computesServices = true
		}
		for i := 1; isFunction(n.Args[0], "or") && i < len(n.Args)-1; i++ {
			// Each argument but the last has a fallback, so it may be unset.
			s.noteTest(n.Args[i])
		}
	}
}

// noteTest records the environment variables of a condition.
func (s *survey) noteTest(condition parse.Node) {
	for _, name := range s.variablesIn(condition) {
		s.testedVariables[name] = true
	}
}

// variablesIn returns the environment variables on which n depends, without duplicates. It omits
// those that printf puts into a longer text, because a test of that text passes without them.
func (s *survey) variablesIn(n parse.Node) (names []string) {
	formatted := map[parse.Node]bool{}
	walk(n, func(n parse.Node) {
		if pipe, isPipe := n.(*parse.PipeNode); isPipe && pipe != nil && slices.ContainsFunc(pipe.Cmds, isFormatting) {
			walk(pipe, func(n parse.Node) { formatted[n] = true })
		}
		if formatted[n] {
			return
		}
		if variable, isVariable := n.(*parse.VariableNode); isVariable {
			names = append(names, s.holders[variable.Ident[0]]...)
		}
		if name, isConstant := variableOf(n); isConstant {
			names = append(names, name)
		}
	})
	return slices.Compact(slices.Sorted(slices.Values(names)))
}

func isFormatting(call *parse.CommandNode) bool {
	return isFunction(call.Args[0], "printf") || isFunction(call.Args[0], "print")
}

// variableOf returns the name in env "NAME" or "NAME" | env.
func variableOf(n parse.Node) (name string, isConstant bool) {
	var call []parse.Node
	switch n := n.(type) {
	case *parse.CommandNode:
		call = n.Args
	case *parse.PipeNode:
		if n != nil && len(n.Cmds) > 1 {
			call = slices.Concat(n.Cmds[1].Args, n.Cmds[0].Args)
		}
	}
	if len(call) == 2 && isFunction(call[0], "env") {
		if text, isText := call[1].(*parse.StringNode); isText {
			return text.Text, true
		}
	}
	return "", false
}

// checkVariables returns an error if the template needs one of the unset variables. A computed name
// does not count: it may come from a member, whose join would then freeze the file.
func (s *survey) checkVariables(unset map[string]bool) error {
	for _, name := range slices.Sorted(maps.Keys(unset)) {
		if s.namedVariables[name] && !s.testedVariables[name] {
			return fmt.Errorf(`the environment variable %q is not set; set it, or write (or (env %[1]q) "") if it is optional`, name)
		}
	}
	return nil
}

// expectsEmptyList reports whether branch has an {{else}} that its author may also expect in an
// outage. One with the stand-in only keeps the file valid until the service has its first server.
func expectsEmptyList(branch *parse.BranchNode) bool {
	return branch.ElseList != nil && !strings.Contains(branch.ElseList.String(), standIn)
}

// mayUse reports whether the template can get the list of a service that has a -check.
func (s *survey) mayUse(service string) bool {
	return s.services[service] || s.computesServices || s.functions["services"]
}

// noteEmptyBranch records the {{else}} for a call of "service", unless that is optional.
func (s *survey) noteEmptyBranch(call *parse.CommandNode, location string) {
	switch q, isConstant, _ := queryOf(call); {
	case q.isOptional:
		// The template expects an empty list, so its {{else}} can run.
	case isConstant:
		s.emptyBranches[q.name] = location
	default:
		s.computedBranches[call.Args[1].String()] = location
	}
}

// hasSpacingOf reports whether a line of text that is not a comment contains space.
func hasSpacingOf(text string, space rune) bool {
	for line := range strings.Lines(text) {
		if code, _, _ := strings.Cut(line, "#"); strings.ContainsRune(code, space) {
			return true
		}
	}
	return false
}

func (s *survey) mistakeIn(n parse.Node, c checks) error {
	hasServices := s.functions["service"] || s.functions["services"]
	for _, field := range fieldsOf(n) {
		needsMembers := field == "Local" || field == "Failed"
		if !slices.Contains(fieldNames, field) || (field == "Name" && !hasServices) || (needsMembers && !s.functions["members"]) {
			return unknownField(field)
		}
	}
	if isFunction(n, "services") && len(c) == 0 {
		return errNoChecks
	}
	command, isCommand := n.(*parse.CommandNode)
	if !isCommand {
		return nil
	}
	q, isConstant, err := queryOf(command)
	if !isConstant {
		return nil
	}
	if _, hasCheck := c[q.name]; err == nil && !hasCheck {
		return missingCheck(q.name)
	}
	return err
}

func fieldsOf(n parse.Node) []string {
	switch n := n.(type) {
	case *parse.FieldNode:
		return n.Ident
	case *parse.ChainNode:
		return n.Field
	case *parse.VariableNode:
		return n.Ident[1:]
	}
	return nil
}

// queryOf returns the query of a call of "service". It has a name only if that is a constant.
// Options that are not constants count as "optional".
func queryOf(n *parse.CommandNode) (_ query, isConstant bool, _ error) {
	if len(n.Args) < 2 || !isFunction(n.Args[0], "service") {
		return query{}, false, nil
	}
	name, isConstant := n.Args[1].(*parse.StringNode)
	if !isConstant {
		name = new(parse.StringNode)
	}
	var options []string
	for _, arg := range n.Args[2:] {
		option := "optional"
		if constant, ok := arg.(*parse.StringNode); ok {
			option = constant.Text
		}
		options = append(options, option)
	}
	q, err := parseQuery(name.Text, options)
	return q, isConstant, err
}

// branchOnService returns the call of "service" that n tests or ranges over, or nil. It records the
// assignments in variables, and must see the nodes in their order.
func branchOnService(n parse.Node, variables map[string]*parse.PipeNode) (call *parse.CommandNode, branch *parse.BranchNode) {
	switch n := n.(type) {
	case *parse.ActionNode:
		if len(n.Pipe.Decl) == 1 {
			variables[n.Pipe.Decl[0].Ident[0]] = n.Pipe
		}
	case *parse.IfNode:
		branch = &n.BranchNode
	case *parse.RangeNode:
		branch = &n.BranchNode
	case *parse.WithNode:
		branch = &n.BranchNode
	}
	if branch == nil {
		return nil, nil
	}
	pipe := branch.Pipe
	switch operand := pipe.Cmds[0].Args[0].(type) {
	case *parse.VariableNode:
		pipe = cmp.Or(variables[operand.String()], pipe)
	case *parse.PipeNode:
		pipe = operand
	}
	call = pipe.Cmds[0]
	if len(branch.Pipe.Cmds) > 1 || len(pipe.Cmds) > 1 || len(call.Args) < 2 || !isFunction(call.Args[0], "service") {
		return nil, nil
	}
	return call, branch
}

func isFunction(n parse.Node, name string) bool {
	identifier, ok := n.(*parse.IdentifierNode)
	return ok && identifier.Ident == name
}

// walk visits n and all nodes below it. It visits a node before its children, and those in the
// order of the text. A missing {{else}} or pipeline is visited as a nil *parse.ListNode or
// *parse.PipeNode.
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
