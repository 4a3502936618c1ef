package eventloop

// Unsent returns the bytes that connections have to write. Any goroutine.
func (g *Group) Unsent() (n int64) {
	for _, l := range g.loops {
		n += l.budget.used.Load()
	}
	return n
}
