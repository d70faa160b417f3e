// Package typo chooses the word for a "did you mean" hint.
//
// This package is an internal part of the agent. Its API is not stable. Programs that embed a
// member import package agent.
package typo

import "strings"

// WordBytesMax limits the compared words. All commands, flags and keys are shorter.
const WordBytesMax = 64

// typosMax is the maximum distance between a name and a suggestion.
const typosMax = 2

// Nearest returns the word that name probably misspells, or "" if there is none. The words are in
// lower case. Of several that are equally near, it returns the first.
func Nearest(name string, words []string) string {
	name = strings.ToLower(name)
	best, least := "", typosMax+1
	for _, word := range words {
		// A short word allows fewer typos: "zone" is not a misspelling of "role".
		allowed := min((len(word)+1)/3, len(name)-1)
		if d := distance(name, word); d < least && d <= allowed {
			best, least = word, d
		}
	}
	return best
}

// distance returns how often a byte must be inserted, deleted, replaced or swapped with the next
// one to turn a into b, or WordBytesMax if one of them is longer.
func distance(a, b string) int {
	if max(len(a), len(b)) > WordBytesMax {
		return WordBytesMax
	}
	var row, last, beforeLast [WordBytesMax + 1]int
	for j := range row {
		row[j] = j
	}
	for i := range len(a) {
		beforeLast, last = last, row
		row[0] = i + 1
		for j := range len(b) {
			change := last[j]
			if a[i] != b[j] {
				change++
			}
			if i > 0 && j > 0 && a[i] == b[j-1] && a[i-1] == b[j] {
				change = min(change, beforeLast[j-1]+1)
			}
			row[j+1] = min(change, row[j]+1, last[j+1]+1)
		}
	}
	return row[len(b)]
}
