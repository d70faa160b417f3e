// Package typo computes edit distances for "did you mean" hints.
//
// This package is an internal part of the agent. Its API is not stable. Programs that embed a
// member import package agent.
package typo

// WordBytesMax limits the compared words. All commands, flags and keys are shorter.
const WordBytesMax = 64

// Distance returns the number of bytes to insert, delete or replace to turn a into b, or
// WordBytesMax if one of them is longer.
func Distance(a, b string) int {
	if max(len(a), len(b)) > WordBytesMax {
		return WordBytesMax
	}
	var row [WordBytesMax + 1]int
	for j := range row {
		row[j] = j
	}
	for i := range len(a) {
		diagonal := row[0]
		row[0] = i + 1
		for j := range len(b) {
			change := diagonal
			if a[i] != b[j] {
				change++
			}
			diagonal = row[j+1]
			row[j+1] = min(change, row[j]+1, row[j+1]+1)
		}
	}
	return row[len(b)]
}
