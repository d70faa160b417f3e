package handler

import (
	"errors"
	"fmt"
	"slices"
	"strings"
)

// This file parses the filter run:NAME.

const (
	// signedKind is the kind of filter that matches only signed runs, and no event.
	signedKind   = "run"
	signedPrefix = signedKind + ":"
	// signedNameBytesMax limits the name in such a filter.
	signedNameBytesMax = 64
)

var errSignedName = fmt.Errorf("run: needs a name of 1 to %d letters, digits, dots, dashes or underscores", signedNameBytesMax)

// isSignedFilter reports whether element is meant as a filter for signed runs.
func isSignedFilter(element string) bool {
	return element == signedKind || strings.HasPrefix(element, signedPrefix)
}

// firstSigned returns the first filter for signed runs in a list, or "".
func firstSigned(filters string) string {
	for element := range strings.SplitSeq(filters, ",") {
		if isSignedFilter(element) {
			return element
		}
	}
	return ""
}

// parseSigned parses a handler with at least one filter for signed runs.
func parseSigned(filters, script string) (Handler, error) {
	h := Handler{Script: script}
	for element := range strings.SplitSeq(filters, ",") {
		if !isSignedFilter(element) {
			return Handler{}, fmt.Errorf("%s cannot share a handler with filters that do not require a signature", firstSigned(filters))
		}
		_, name, _ := strings.Cut(element, ":")
		if !isSignedName(name) {
			return Handler{}, fmt.Errorf("%w, not %q", errSignedName, name)
		}
		h.entries = append(h.entries, entry{text: element, signed: true})
	}
	return h, nil
}

// isSignedName reports whether a signed handler may have this name. Names have no characters that
// are special in the namespace patterns of OpenSSH.
func isSignedName(name string) bool {
	invalid := func(r rune) bool {
		isLetter, isDigit := ('a' <= r && r <= 'z') || ('A' <= r && r <= 'Z'), '0' <= r && r <= '9'
		return !isLetter && !isDigit && !strings.ContainsRune(".-_", r)
	}
	return name != "" && len(name) <= signedNameBytesMax && !strings.ContainsFunc(name, invalid)
}

// checkSignedNames returns an error for each name of a signed handler that another filter has, too.
// An unsigned handler with that name would probably be a way around the signature.
func checkSignedNames(handlers []Handler) error {
	uses := make(map[string]int)
	var signed []string
	for _, h := range handlers {
		if h.service != "" || h.value != "" {
			continue // names a service or a value, not an action
		}
		for _, e := range h.entries {
			_, name, _ := strings.Cut(e.text, ":")
			uses[name]++
			if e.signed && !slices.Contains(signed, name) {
				signed = append(signed, name)
			}
		}
	}
	var errs []error
	for _, name := range signed {
		if uses[name] > 1 {
			errs = append(errs, fmt.Errorf("run:%s must be the only handler with this name", name))
		}
	}
	return errors.Join(errs...)
}
