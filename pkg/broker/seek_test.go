package broker

import (
	"fmt"
	"math"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"geminga/rpc/pulsarpb"
)

func (p *peer) seek(consumer uint64, to *pulsarpb.MessageIdData) *pulsarpb.BaseCommand {
	return &pulsarpb.BaseCommand{
		Type: pulsarpb.BaseCommand_SEEK.Enum(),
		Seek: &pulsarpb.CommandSeek{ConsumerId: &consumer, RequestId: p.id(), MessageId: to},
	}
}

// A client that seeks is told to subscribe again before it gets its SUCCESS; then it reads from there.
func TestSeek(t *testing.T) {
	s, _ := start(t)
	p := connect(t, s)
	p.producer(name(1), 1, "")
	var ids []*pulsarpb.MessageIdData
	for i := range 5 {
		ids = append(ids, p.publish(1, uint64(i), fmt.Sprint(i)))
	}
	p.subscribe(subscribing{topic: name(1), name: "time", id: 9, latest: true})
	for at, first := range map[uint64]string{0: "0", 1: "0", 2: ""} { // all were published at 1
		cmd := p.seek(9, nil)
		cmd.Seek.MessagePublishTime = &at
		p.send(cmd)
		p.expect(pulsarpb.BaseCommand_CLOSE_CONSUMER)
		p.expect(pulsarpb.BaseCommand_SUCCESS)
		p.subscribe(subscribing{topic: name(1), name: "time", id: 9, latest: true})
		if first == "" {
			continue
		}
		p.flow(9, 1)
		if _, body := p.receive(); body != first {
			t.Errorf("time %d: %s instead of %s", at, body, first)
		}
	}
	latest := &pulsarpb.MessageIdData{LedgerId: proto.Uint64(math.MaxInt64), EntryId: proto.Uint64(math.MaxInt64)}
	earliest := &pulsarpb.MessageIdData{LedgerId: proto.Uint64(math.MaxUint64), EntryId: proto.Uint64(math.MaxUint64)}
	for _, transient := range []bool{false, true} {
		sub := subscribing{topic: name(1), name: fmt.Sprint("s", transient), id: 7, latest: true, transient: transient}
		p.subscribe(sub)
		for _, x := range []struct {
			to    *pulsarpb.MessageIdData
			first string
		}{{ids[2], "2"}, {earliest, "0"}, {latest, ""}} {
			p.send(p.seek(7, x.to))
			p.expect(pulsarpb.BaseCommand_CLOSE_CONSUMER)
			p.expect(pulsarpb.BaseCommand_SUCCESS)
			p.subscribe(sub)
			p.flow(7, 1)
			if x.first == "" {
				continue
			}
			if _, body := p.receive(); body != x.first {
				t.Errorf("%s instead of %s", body, x.first)
			}
		}
		p.succeeds(&pulsarpb.BaseCommand{
			Type:          pulsarpb.BaseCommand_CLOSE_CONSUMER.Enum(),
			CloseConsumer: &pulsarpb.CommandCloseConsumer{ConsumerId: proto.Uint64(7), RequestId: p.id()},
		})
	}
	if got := p.fails(p.seek(7, earliest)).GetError(); got != pulsarpb.ServerError_MetadataError {
		t.Errorf("closed consumer: %v", got)
	}
	p.subscribe(subscribing{topic: name(1), name: "s", id: 7})
	if got := p.fails(p.seek(7, nil)).GetError(); got != pulsarpb.ServerError_NotAllowedError {
		t.Errorf("nowhere: %v", got)
	}
}

// A consumer that is back before its seek is stored gets no answer, and so no message, before the seek's SUCCESS.
func TestSubscribeWaitsForTheSeek(t *testing.T) {
	for _, seek := range []*pulsarpb.CommandSeek{
		{MessageId: &pulsarpb.MessageIdData{LedgerId: new(^uint64(0)), EntryId: new(^uint64(0))}}, {MessagePublishTime: new(uint64(1))},
	} {
		onStage(t, nil, func(g *stage) {
			s := subscribing{topic: name(1), name: "s", id: 1}
			g.subscribe(s)
			g.publish(1, 0, "x")
			g.cluster.Delay(1, time.Second)
			seek.ConsumerId, seek.RequestId = &s.id, g.id()
			g.send(&pulsarpb.BaseCommand{Type: pulsarpb.BaseCommand_SEEK.Enum(), Seek: seek})
			g.expect(pulsarpb.BaseCommand_CLOSE_CONSUMER)
			again := g.id()
			g.send(s.command(again))
			for _, want := range []uint64{*seek.RequestId, *again} {
				if got := g.expect(pulsarpb.BaseCommand_SUCCESS).Success.GetRequestId(); got != want {
					t.Errorf("request %d is answered where %d should be", got, want)
				}
			}
			g.cluster.Delay(1, 0)
			g.flow(1, 1)
			g.receive()
		})
	}
}
