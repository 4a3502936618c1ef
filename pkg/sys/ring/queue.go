package ring

// Queue is a queue that reuses its memory. The zero value is empty.
type Queue[T any] struct {
	buf  []T // length is a power of two
	head int
	n    int
}

// Len returns the number of elements.
func (r *Queue[T]) Len() int { return r.n }

// Push adds the newest element.
func (r *Queue[T]) Push(v T) {
	if r.n == len(r.buf) {
		r.grow()
	}
	r.buf[(r.head+r.n)&(len(r.buf)-1)] = v
	r.n++
}

// Pop returns the oldest element; the ring must not be empty.
func (r *Queue[T]) Pop() T {
	var zero T
	v := r.buf[r.head]
	r.buf[r.head] = zero
	r.head = (r.head + 1) & (len(r.buf) - 1)
	r.n--
	return v
}

// Peek returns the oldest element; the ring must not be empty.
func (r *Queue[T]) Peek() T { return r.buf[r.head] }

// Clear removes all elements.
func (r *Queue[T]) Clear() {
	clear(r.buf)
	r.head, r.n = 0, 0
}

func (r *Queue[T]) grow() {
	buf := make([]T, max(16, 2*len(r.buf)))
	n := copy(buf, r.buf[r.head:])
	copy(buf[n:], r.buf[:r.head])
	r.buf, r.head = buf, 0
}
