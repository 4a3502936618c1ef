package managedledger

// ledgerList is the ledger list in the metadata: changes are applied one after another to what was put last, as many as have
// gathered per put.
type ledgerList struct {
	m       *ManagedLedger
	key     versionedKey
	info    Info // as put last
	queue   []listChange
	putting bool
}

type listChange struct {
	apply func(*Info)
	done  func()
}

// change applies a change to the list; done comes when it is put. If it cannot be, the managed ledger is lost.
func (l *ledgerList) change(apply func(*Info), done func()) {
	l.queue = append(l.queue, listChange{apply, done})
	if !l.putting {
		l.put()
	}
}

func (l *ledgerList) put() {
	changes, info := l.queue, l.info.clone()
	l.queue = nil
	for _, c := range changes {
		c.apply(&info)
	}
	l.m.forgetSwept(&info)
	info.Times = l.m.encodeTimes()
	value, err := info.Encode()
	if err != nil {
		l.m.lose(err)
		return
	}
	l.putting = true
	l.key.put(value, func(err error) {
		l.putting = false
		if !l.m.live() {
			return
		}
		if err != nil {
			l.m.lose(lostIfConflict(err))
			return
		}
		l.info = info
		l.m.listed(&info)
		l.m.sweep()
		for _, c := range changes {
			if l.m.live() {
				c.done()
			}
		}
		if len(l.queue) > 0 && !l.putting && l.m.live() {
			l.put()
		}
	})
}
