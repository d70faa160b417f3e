package journal

import (
	"fmt"
	"strings"
)

// JoinFirst returns a list for a message: the first n items as format writes them, with separator
// between them. If there are others, it adds beforeMore and a text such as "and 3 more".
func JoinFirst[T any](items []T, n int, format func(T) string, separator, beforeMore string) string {
	texts := make([]string, min(len(items), n))
	for i := range texts {
		texts[i] = format(items[i])
	}
	list := strings.Join(texts, separator)
	if more := len(items) - n; more > 0 {
		return fmt.Sprintf("%s%sand %d more", list, beforeMore, more)
	}
	return list
}
