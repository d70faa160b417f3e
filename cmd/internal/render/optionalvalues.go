package render

import (
	"fmt"
	"slices"
	"text/template"
	"text/template/parse"
)

// This file decides for which calls of "value" the value need not be set.

// testedValue is value for a call that the template tests. A trial runs the branch for a value that
// is set.
func (p *page) testedValue(name string, fallback ...string) (string, error) {
	if len(fallback) == 0 && !p.input[valuesKey].isSample {
		fallback = []string{""}
	}
	return p.value(name, fallback...)
}

// markTestedValues makes each value optional that t tests with if, with or "or". Such a test could
// otherwise never be false, and a server without a value of its own would freeze the file.
func markTestedValues(t *template.Template) {
	for _, part := range t.Templates() {
		variables := map[string][]*parse.PipeNode{}
		walk(part.Root, func(n parse.Node) {
			switch n := n.(type) {
			case *parse.ActionNode:
				if len(n.Pipe.Decl) == 1 {
					name := n.Pipe.Decl[0].Ident[0]
					if !n.Pipe.IsAssign { // an assignment may be in a branch that is not taken
						delete(variables, name)
					}
					variables[name] = append(variables[name], n.Pipe)
				}
			case *parse.IfNode:
				markTested(n.Pipe, variables)
			case *parse.WithNode:
				markTested(n.Pipe, variables)
			case *parse.CommandNode:
				for i := 1; isFunction(n.Args[0], "or") && i < len(n.Args)-1; i++ {
					markTested(n.Args[i], variables)
				}
			}
		})
	}
}

// markTested marks the calls of "value" whose results are the condition. It removes each assignment
// that it has followed from variables, because one can refer to its own variable.
func markTested(condition parse.Node, variables map[string][]*parse.PipeNode) {
	switch n := condition.(type) {
	case *parse.IdentifierNode:
		if n.Ident == "value" {
			n.Ident = "testedValue"
		}
	case *parse.VariableNode:
		pipes := variables[n.String()]
		delete(variables, n.String())
		for _, pipe := range pipes {
			markTested(pipe, variables)
		}
	case *parse.PipeNode:
		for _, command := range slices.Backward(n.Cmds) {
			first := command.Args[0]
			if !isFunction(first, "and") && !isFunction(first, "or") && !isFunction(first, "not") {
				markTested(first, variables)
				return
			}
			for _, arg := range command.Args { // the command before it gives the last one
				markTested(arg, variables)
			}
		}
	}
}

// perServerValueRisk returns a warning if a loop of t needs a value with a computed name, or "". A
// new server that lacks its value would freeze the file. t has the marks of markTestedValues.
func perServerValueRisk(t *template.Template) (warning string) {
	const text = "the file stops changing if the value at %s is not set, as for a new server; " +
		"give it a default, or test it with {{with}}"
	for _, part := range t.Templates() {
		walk(part.Root, func(n parse.Node) {
			loop, isLoop := n.(*parse.RangeNode)
			if !isLoop {
				return
			}
			if call := requiredComputedValue(loop.List); call != nil {
				location, _ := part.ErrorContext(call)
				warning = fmt.Sprintf(text, location)
			}
		})
	}
	return warning
}

// requiredComputedValue returns a call of "value" in body that has a computed name and no default.
// It returns nil if body also tests a value, because that test probably guards the call.
func requiredComputedValue(body *parse.ListNode) (call *parse.CommandNode) {
	hasTest := false
	walk(body, func(n parse.Node) {
		pipe, isPipe := n.(*parse.PipeNode)
		if !isPipe || pipe == nil {
			return
		}
		for i, command := range pipe.Cmds {
			hasTest = hasTest || isFunction(command.Args[0], "testedValue")
			isPiped := i > 0 && len(command.Args) == 1
			isComputed := i == 0 && len(command.Args) == 2 && command.Args[1].Type() != parse.NodeString
			if isFunction(command.Args[0], "value") && (isPiped || isComputed) {
				call = command
			}
		}
	})
	if hasTest {
		return nil
	}
	return call
}
