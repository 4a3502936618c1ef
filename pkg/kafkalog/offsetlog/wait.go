package offsetlog

// Waiter waits for messages of one Log at a time. It can be used again after Wake or Cancel.
type Waiter struct {
	// Wake is called once for each Wait that returned true. It runs on the topic's executor and must not block.
	Wake func()
	// Committed makes it wait for the last stable offset instead of the end.
	Committed bool

	offset int64
	index  int // in Log.waiters, if it is there
}

// Wait has w woken when the end passes an offset or the topic closes. It returns false if that has happened already.
func (l *Log) Wait(w *Waiter, offset int64) bool {
	l.used.Store(true)
	l.mu.Lock()
	defer l.mu.Unlock()
	l.remove(w)
	if l.closed || l.tail.Limit(w.Committed) > offset {
		return false
	}
	w.offset, w.index, l.waiters = offset, len(l.waiters), append(l.waiters, w)
	return true
}

// Cancel ends a Wait, if there is one. A call of Wake that was due already may still follow.
func (l *Log) Cancel(w *Waiter) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.remove(w)
}

func (l *Log) remove(w *Waiter) {
	last := len(l.waiters) - 1
	if w.index > last || l.waiters[w.index] != w {
		return
	}
	moved := l.waiters[last]
	l.waiters[w.index], moved.index = moved, w.index
	l.waiters[last] = nil
	l.waiters = l.waiters[:last]
}

func (l *Log) wakeAndUnlock() {
	for i := len(l.waiters) - 1; i >= 0; i-- {
		if w := l.waiters[i]; l.closed || l.tail.Limit(w.Committed) > w.offset {
			l.waking = append(l.waking, w.Wake)
			l.remove(w)
		}
	}
	l.mu.Unlock()
	for _, wake := range l.waking {
		wake()
	}
	clear(l.waking)
	l.waking = l.waking[:0]
}
