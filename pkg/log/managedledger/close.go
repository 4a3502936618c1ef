package managedledger

import (
	"fmt"

	"geminga/pkg/log/logerror"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/sys/executor"
)

// Close waits for the pending ops and closes the current ledger in the list, so that the next owner has nothing to fence.
// After CloseTimeout it gives up; ops that have not completed by then have an unknown outcome. Close the cursors first. Add
// does nothing from now on. done runs on the executor, never inline.
func (m *ManagedLedger) Close(done func(error)) {
	m.assertCurrent()
	if m.state != stateOpen {
		m.env.Executor.PostFunc(func() { done(logerror.ErrClosed) })
		return
	}
	m.state, m.closeDone = stateClosing, done
	m.closeTimer = m.env.after(m.opts.CloseTimeout, func() {
		m.finishClose(fmt.Errorf("managedledger: close %s: no answer within %s: %w", m.key, m.opts.CloseTimeout, ledger.ErrUnknown))
	})
	m.env.Executor.PostFunc(m.appender.advance)
}

// finishClose ends a Close that is under way, if any.
func (m *ManagedLedger) finishClose(err error) {
	done := m.closeDone
	if done == nil {
		return
	}
	m.closeDone = nil
	m.closeTimer.Stop()
	if m.state.live() {
		m.end(stateClosed)
	}
	done(err)
}

// lose ends the managed ledger because another owner has it, or because it cannot go on.
func (m *ManagedLedger) lose(err error) {
	if !m.state.live() {
		return
	}
	m.end(stateLost)
	m.log.Warn("managed ledger lost", "err", err)
	m.env.Listener.Lost(err)
	m.finishClose(err)
}

// end stops everything; no op completes afterwards.
func (m *ManagedLedger) end(s state) {
	m.state = s
	m.list.key.Stop()
	executor.StopTimer(&m.trimmer.timer)
	executor.StopTimer(&m.times.timer)
	executor.StopTimer(&m.list.timer)
	m.appender.stop()
	m.shared.Backlog.Close()
}

// SetSummary gives Close a JSON value to store with the list. It is there only until the log is opened again, so whoever finds
// it knows that nothing has happened since.
func (m *ManagedLedger) SetSummary(value []byte) { m.list.summary = value }

// Summary returns the value that the log was closed with before this opening; nil after a crash.
func (m *ManagedLedger) Summary() []byte { return m.summary }

// Drop ends the managed ledger at once and releases what it holds, as the end of its process would. It stores nothing.
func (m *ManagedLedger) Drop() {
	if m.state.live() {
		m.end(stateClosed)
	}
}
