package bookied

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"math"
	"strconv"
	"time"

	"geminga/pkg/messaging/entryformat"
	"geminga/pkg/storage/bookie/offline"
	"geminga/pkg/storage/ledger"
)

// dump prints entries of a ledger: a line and a hexadecimal dump of each, with --json one object per line, with --raw
// only the payloads, concatenated. The exit code is 1 when an entry is damaged, or hidden by damage.
func (t offlineTool) dump(ctx context.Context, args []string) error {
	flags := t.flags("dump")
	var id uint64
	want := offline.DumpRange{}
	flags.Uint64Var(&id, "ledger", 0, "id of the ledger")
	flags.Int64Var((*int64)(&want.First), "first", 0, "first entry")
	flags.Int64Var((*int64)(&want.Last), "last", math.MaxInt64, "last entry; beyond the end of the ledger: all there is")
	raw := flags.Bool("raw", false, "print the payloads as they are")
	return t.withDir(ctx, flags, args, func(d *offline.Dir) error {
		want.Ledger = ledger.ID(id)
		show := t.dumpText
		switch {
		case id == 0:
			return errors.New("dump needs --ledger, the id of a ledger: inspect ledgers lists them")
		case flags.json && *raw:
			return errors.New("dump prints either --json or --raw")
		case flags.json:
			show = t.dumpJSON
		case *raw:
			show = t.dumpRaw
		default:
			fmt.Fprintln(t.out, uncommittedNote)
		}
		return t.dumpRange(ctx, d, want, show)
	})
}

func (t offlineTool) dumpRange(
	ctx context.Context, d *offline.Dir, want offline.DumpRange, show func(*offline.DumpedEntry) error,
) error {
	damage := false
	l, err := d.Dump(ctx, want, func(e *offline.DumpedEntry) error {
		damage = damage || e.Err != nil
		return show(e)
	})
	if l != nil && l.Applied.Err != nil && want.Last > l.Last {
		damage = true
		fmt.Fprintf(t.notes, "ledger %d may go on: the log of group %d was applied up to entry %d only: %v\n",
			l.ID, l.Applied.Group, l.Applied.Index, l.Applied.Err)
	}
	if err == nil && damage {
		err = damaged()
	}
	return err
}

// entryLine is an entry in JSON.
type entryLine struct {
	Ledger  ledger.ID      `json:"ledger"`
	Entry   ledger.EntryID `json:"entry"`
	Group   ledger.GroupID `json:"group"`
	Index   uint64         `json:"index"`
	Segment uint64         `json:"segment"`
	Offset  int64          `json:"offset"` // of the payload
	Size    int            `json:"size"`
	CRC     string         `json:"crc"` // crc32c as it was stored, hexadecimal
	Damage  string         `json:"damage,omitempty"`
	Message *message       `json:"message,omitempty"` // when the payload is one of Pulsar's
	Payload []byte         `json:"payload"`           // Base64
	Note    string         `json:"note"`
}

// message holds fields of Pulsar's message metadata.
type message struct {
	Producer    string `json:"producer"`
	Sequence    uint64 `json:"sequence"`
	PublishTime string `json:"publishTime"`
	Messages    int32  `json:"messages"`
}

// messageOf reads the metadata of a payload that a producer sent. It returns nil for other payloads, such as cursors.
func messageOf(payload []byte) *message {
	var s entryformat.Section
	var m entryformat.Metadata
	if s.Parse(payload) != nil || s.Verify() != nil || m.Parse(s.Metadata) != nil {
		return nil
	}
	return &message{
		Producer: string(m.ProducerName), Sequence: m.SequenceID, Messages: m.NumMessages,
		PublishTime: time.UnixMilli(int64(m.PublishTime)).UTC().Format("2006-01-02T15:04:05.000Z"),
	}
}

func (t offlineTool) dumpJSON(e *offline.DumpedEntry) error {
	l := entryLine{
		Ledger: e.Ledger, Entry: e.Entry, Group: e.Group, Index: e.Index, Segment: e.Segment, Offset: e.Offset, Size: len(e.Payload),
		CRC: fmt.Sprintf("%08x", e.CRC), Message: messageOf(e.Payload), Payload: e.Payload, Note: uncommittedNote,
	}
	if e.Err != nil {
		l.Damage = e.Err.Error()
	}
	return t.printJSON(l)
}

func (t offlineTool) dumpRaw(e *offline.DumpedEntry) error {
	_, err := t.out.Write(e.Payload)
	return err
}

func (t offlineTool) dumpText(e *offline.DumpedEntry) error {
	fmt.Fprintf(t.out, "%d:%d  group %d  index %d  segment %d  offset %d  size %d  crc %08x\n",
		e.Ledger, e.Entry, e.Group, e.Index, e.Segment, e.Offset, len(e.Payload), e.CRC)
	if e.Err != nil {
		fmt.Fprintf(t.out, "  damaged: %v\n", e.Err)
	}
	if m := messageOf(e.Payload); m != nil {
		fmt.Fprintf(t.out, "  producer %s  sequence %d  published %s  messages %d\n",
			strconv.Quote(m.Producer), m.Sequence, m.PublishTime, m.Messages)
	}
	_, err := fmt.Fprint(t.out, hex.Dump(e.Payload))
	return err
}
