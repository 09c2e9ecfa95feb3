package fifo

// A List is an unbounded queue that is not safe for concurrent use. A short list reuses its array each time it becomes
// empty, and so avoids allocations. The zero value is empty.
type List[T any] struct {
	items []T
	head  int // index of the oldest item
}

// Len returns the number of items.
func (l *List[T]) Len() int { return len(l.items) - l.head }

// First returns the oldest item. The list must not be empty.
func (l *List[T]) First() T { return l.items[l.head] }

// Push adds an item.
func (l *List[T]) Push(item T) { l.items = append(l.items, item) }

// Pop removes and returns the oldest item. The list must not be empty.
func (l *List[T]) Pop() T {
	const maxKeptCap = 64
	var zero T
	item := l.items[l.head]
	l.items[l.head] = zero
	l.head++
	switch {
	case l.Len() == 0 && cap(l.items) <= maxKeptCap:
		l.items, l.head = l.items[:0], 0
	case l.head > l.Len() && cap(l.items) > maxKeptCap: // frees the memory that a burst has taken
		l.items, l.head = append([]T(nil), l.items[l.head:]...), 0
	}
	return item
}
