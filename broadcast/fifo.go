package broadcast

// FIFO is a first-in, first-out list that reuses its memory. The zero FIFO is empty and ready to
// use.
type FIFO[T any] struct {
	items []T // the items before head are zero
	head  int
}

// Len returns the number of items.
func (f *FIFO[T]) Len() int { return len(f.items) - f.head }

// Push adds an item at the end.
func (f *FIFO[T]) Push(item T) {
	if f.head > len(f.items)/2 && len(f.items) == cap(f.items) {
		n := copy(f.items, f.items[f.head:])
		clear(f.items[n:])
		f.items, f.head = f.items[:n], 0
	}
	f.items = append(f.items, item)
}

// Next removes and returns the first item. It returns false if the list is empty.
func (f *FIFO[T]) Next() (item T, ok bool) {
	if f.head == len(f.items) {
		f.items, f.head = f.items[:0], 0
		return item, false
	}
	item = f.items[f.head]
	var none T
	f.items[f.head] = none
	f.head++
	return item, true
}
