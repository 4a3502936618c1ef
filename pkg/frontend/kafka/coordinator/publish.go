package coordinator

import (
	"context"
	"time"

	"geminga/pkg/broker/statelog"
	"geminga/pkg/frontend/kafka/group"
	"geminga/pkg/frontend/kafka/lag"
)

// publishInterval bounds what the groups cost the metadata, however often they commit.
const publishInterval = 3 * time.Second

func (m machine) noteChange() {
	select {
	case m.changed <- struct{}{}:
	default:
	}
}

// publish copies the stored offsets to where the topics' owners see them.
func publish(p *partition, to *lag.Publisher) {
	ctx, cancel := context.WithTimeout(p.Context(), 30*time.Second)
	defer cancel()
	positions, err := statelog.Ask(ctx, p, func(_ time.Time, answer func([]group.Position)) { answer(p.Machine.Positions()) })
	if err == nil {
		err = to.Publish(ctx, positions)
	}
	if err != nil {
		p.Logger.Debug("the lag of groups is out of date", "error", err)
		p.Machine.noteChange()
	}
}
