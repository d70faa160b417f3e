package handler

import (
	"path"
	"slices"
	"strings"
	"unicode"
)

// succession says which handlers that a reload has added are the new forms of removed ones.
// Handlers have no names, so it compares their scripts and filters.
type succession struct {
	removed, added []*queue
	pairs          map[*queue]*queue // from a removed queue to an added one
	formerOf       map[*queue]*queue // the reverse of pairs
	// isGuess has the removed queues whose pair rests only on its place among the handlers with the
	// same filters, although the number of these has changed.
	isGuess map[*queue]bool

	knownSuccessors, knownForms map[*queue][]*queue // results, because many events need the same
}

// newSuccession pairs the queues that one reload has removed and added, the most similar first.
func newSuccession(removed, added []*queue) *succession {
	s := &succession{
		removed: removed, added: added,
		pairs: make(map[*queue]*queue), formerOf: make(map[*queue]*queue), isGuess: make(map[*queue]bool),
		knownSuccessors: make(map[*queue][]*queue), knownForms: make(map[*queue][]*queue),
	}
	s.pair(func(old, q *queue) bool { return sharesFilters(old, q) && s.isClosest(old, q) })
	s.pair(func(old, q *queue) bool { return sharesFilters(old, q) && sharesScript(old, q) })
	s.pair(sharesScript)
	s.pair(func(old, q *queue) bool { return sharesFilters(old, q) && s.resembles(old, q) })
	for _, old := range removed {
		s.isGuess[old] = s.pairs[old] == nil && countUnpaired(removed, s.pairs, old) != countUnpaired(added, s.formerOf, old)
	}
	s.pair(sharesFilters)
	return s
}

// isClosest reports whether the script of q contains that of old, and no longer removed script.
// "nice sync --full" is the new form of "sync --full", not of "sync".
func (s *succession) isClosest(old, q *queue) bool {
	size := func(q *queue) int { return len(scriptWords(q)) }
	isLonger := func(other *queue) bool {
		return size(other) > size(old) && size(other) <= size(q) && sharesScript(other, q)
	}
	return size(old) <= size(q) && sharesScript(old, q) && !slices.ContainsFunc(s.removed, isLonger)
}

// pair pairs the remaining queues that are alike, in the order of the configuration.
func (s *succession) pair(isAlike func(old, q *queue) bool) {
	for _, q := range s.added {
		for _, old := range s.removed {
			if s.pairs[old] == nil && s.formerOf[q] == nil && isAlike(old, q) {
				s.pairs[old], s.formerOf[q] = q, old
			}
		}
	}
}

// countUnpaired counts the queues that have the filters of model, and are not keys of pairs.
func countUnpaired(queues []*queue, pairs map[*queue]*queue, model *queue) (n int) {
	for _, q := range queues {
		if pairs[q] == nil && sharesFilters(model, q) {
			n++
		}
	}
	return n
}

// successors returns the new forms of a queue that this reload or an earlier one has removed.
//
// There can be several, as when "a; b" becomes "a" and "b". But if two handlers have one script and
// both have changed, each has only its own new form.
func (s *succession) successors(old *queue) []*queue {
	found, isKnown := s.knownSuccessors[old]
	if isKnown {
		return found
	}
	pair := s.pairs[old]
	for _, q := range s.added {
		bothPaired := pair != nil && s.formerOf[q] != nil
		if q == pair || (!bothPaired && sharesScript(old, q)) {
			found = append(found, q)
		}
	}
	if len(found) == 0 && !slices.Contains(s.removed, old) {
		// The operator has corrected a filter that was mistyped together with a new script.
		found = slices.DeleteFunc(slices.Clone(s.added), func(q *queue) bool { return !sharesFilters(old, q) })
	}
	s.knownSuccessors[old] = found
	return found
}

// isRecognised reports whether an added handler has the script of the removed queue old.
func (s *succession) isRecognised(old *queue) bool {
	return slices.ContainsFunc(s.successors(old), func(q *queue) bool { return sharesScript(old, q) })
}

// isEdited reports whether the removed queue old has a new form with a similar script.
func (s *succession) isEdited(old *queue) bool {
	return s.pairs[old] != nil && s.resembles(old, s.pairs[old])
}

// possibleForms returns all queues that may stand for old after this reload. In doubt it returns
// too many, because a warning about a dropped event does less harm than a second run.
func (s *succession) possibleForms(old *queue) []*queue {
	if !old.isRemoved {
		return []*queue{old}
	}
	forms, isKnown := s.knownForms[old]
	if isKnown {
		return forms
	}
	isRecognised := s.isRecognised(old)
	isUntraced := slices.Contains(s.removed, old) && !isRecognised && (s.pairs[old] == nil || s.isGuess[old])
	for _, q := range s.added {
		former := s.formerOf[q]
		hasOtherScript := former != nil && sharesScript(former, q)
		isSuccessor := q == s.pairs[old] || (sharesScript(old, q) && slices.Contains(s.successors(old), q))
		isEditOfOther := former != nil && s.isEdited(former)
		if isSuccessor || (!hasOtherScript && ((isUntraced && !isEditOfOther) || s.resembles(old, q))) {
			forms = append(forms, q)
		}
	}
	if !isRecognised {
		forms = append(forms, old) // a later reload may bring its script back
	}
	s.knownForms[old] = forms
	return forms
}

// resembles reports whether the scripts of old and q have a word in common that no other removed
// script has, as "bill -v" and "bill -q" do. Options, numbers and folders do not count.
func (s *succession) resembles(old, q *queue) bool {
	has := func(q *queue, word string) bool {
		return slices.ContainsFunc(scriptWords(q), func(w string) bool { return path.Base(w) == path.Base(word) })
	}
	return slices.ContainsFunc(scriptWords(old), func(word string) bool {
		isCommon := slices.ContainsFunc(s.removed, func(other *queue) bool { return other != old && has(other, word) })
		return strings.IndexAny(word, "-0123456789") != 0 && has(q, word) && !isCommon
	})
}

func sharesFilters(a, b *queue) bool { return a.handler.filters() == b.handler.filters() }

// sharesScript reports whether the script of one handler is a part of the other's, as "purge" is of
// "timeout 60 purge". It compares whole words, because "purge-all" is another program.
func sharesScript(a, b *queue) bool {
	x, y := " "+strings.Join(scriptWords(a), " ")+" ", " "+strings.Join(scriptWords(b), " ")+" "
	return strings.Contains(x, y) || strings.Contains(y, x)
}

func scriptWords(q *queue) []string {
	return strings.FieldsFunc(q.handler.Script, func(r rune) bool { return unicode.IsSpace(r) || strings.ContainsRune(`;&|()'"`, r) })
}
