package handler

import (
	"slices"
	"strings"
	"unicode"
)

// succession says which handlers that a reload has added are the new forms of removed ones.
// Handlers have no names, so it compares their scripts and filters.
type succession struct {
	added []*queue
	pairs map[*queue]*queue   // from a removed queue to an added one; no queue is in two pairs
	known map[*queue][]*queue // results of successors
}

// newSuccession pairs the queues that one reload has removed and added, the most similar first.
func newSuccession(removed, added []*queue) *succession {
	s := &succession{added: added, pairs: make(map[*queue]*queue), known: make(map[*queue][]*queue)}
	for _, isAlike := range []func(was, is Handler) bool{
		func(was, is Handler) bool { return was.filters() == is.filters() && sharesScript(was, is) },
		sharesScript,
		func(was, is Handler) bool { return was.filters() == is.filters() },
	} {
		for _, q := range added {
			i := slices.IndexFunc(removed, func(old *queue) bool { return s.pairs[old] == nil && isAlike(old.handler, q.handler) })
			if i >= 0 && !s.isPaired(q) {
				s.pairs[removed[i]] = q
			}
		}
	}
	return s
}

func (s *succession) isPaired(added *queue) bool {
	for _, q := range s.pairs { //order-free: it only searches
		if q == added {
			return true
		}
	}
	return false
}

// successors returns the new forms of a queue that this reload or an earlier one has removed.
//
// There can be several, as when "a; b" becomes "a" and "b". But if two handlers have one script and
// both have changed, each has only its own new form.
func (s *succession) successors(old *queue) []*queue {
	found, isKnown := s.known[old]
	if isKnown {
		return found
	}
	pair := s.pairs[old]
	for _, q := range s.added {
		bothPaired := pair != nil && s.isPaired(q)
		if q == pair || (!bothPaired && sharesScript(old.handler, q.handler)) {
			found = append(found, q)
		}
	}
	s.known[old] = found
	return found
}

// possibleForms returns the queues that may stand for q after this reload.
func (s *succession) possibleForms(q *queue) []*queue {
	if !q.isRemoved {
		return []*queue{q}
	}
	forms := slices.Clone(s.successors(q))
	if len(forms) == 0 {
		// The operator may have changed both its script and its filters.
		forms = slices.DeleteFunc(slices.Clone(s.added), s.isPaired)
	}
	if !slices.ContainsFunc(forms, func(form *queue) bool { return sharesScript(q.handler, form.handler) }) {
		// A later reload may bring its script back.
		forms = append(forms, q)
	}
	return forms
}

// sharesScript reports whether the script of one handler is a part of the other's, as "purge" is of
// "timeout 60 purge". It compares whole words, because "purge-all" is another program.
func sharesScript(a, b Handler) bool {
	x, y := scriptWords(a.Script), scriptWords(b.Script)
	return strings.Contains(x, y) || strings.Contains(y, x)
}

// scriptWords returns the words of script, with one space before and after each.
func scriptWords(script string) string {
	words := strings.FieldsFunc(script, func(r rune) bool { return unicode.IsSpace(r) || strings.ContainsRune(`;&|()'"`, r) })
	return " " + strings.Join(words, " ") + " "
}
