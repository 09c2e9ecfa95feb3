package peerio

// A fifo is a first-in, first-out list that allocates nothing while it stays short.
type fifo[T any] struct {
	items []T
	head  int
}

func (f *fifo[T]) len() int    { return len(f.items) - f.head }
func (f *fifo[T]) first() T    { return f.items[f.head] }
func (f *fifo[T]) push(item T) { f.items = append(f.items, item) }

func (f *fifo[T]) pop() T {
	const short = 64
	var none T
	item := f.items[f.head]
	f.items[f.head] = none
	switch f.head++; {
	case f.len() == 0 && cap(f.items) <= short:
		f.items, f.head = f.items[:0], 0
	case f.head > f.len() && cap(f.items) > short: // gives the memory of a burst back
		f.items, f.head = append([]T(nil), f.items[f.head:]...), 0
	}
	return item
}
