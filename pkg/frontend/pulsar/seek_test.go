package pulsar_test

import (
	"fmt"
	"math"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"geminga/pkg/testkit/brokertest"
	"geminga/pkg/testkit/bubble"
	"geminga/rpc/pulsarpb"
)

func seekTo(p *brokertest.Peer, consumer uint64, to *pulsarpb.MessageIdData) *pulsarpb.BaseCommand {
	return &pulsarpb.BaseCommand{
		Type: pulsarpb.BaseCommand_SEEK.Enum(),
		Seek: &pulsarpb.CommandSeek{ConsumerId: &consumer, RequestId: p.Id(), MessageId: to},
	}
}

// A client that seeks is told to subscribe again before it gets its SUCCESS; then it reads from there.
func TestSeek(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s, _ := brokertest.Start(t)
		p := brokertest.Connect(t, s)
		p.Producer(brokertest.Name(1), 1, "")
		var ids []*pulsarpb.MessageIdData
		for i := range 5 {
			ids = append(ids, p.Publish(1, uint64(i), fmt.Sprint(i)))
		}
		p.Subscribe(brokertest.Subscribing{Topic: brokertest.Name(1), Name: "time", Id: 9, Latest: true})
		for at, first := range map[uint64]string{0: "0", 1: "0", 2: ""} { // all were published at 1
			cmd := seekTo(p, 9, nil)
			cmd.Seek.MessagePublishTime = &at
			p.Send(cmd)
			p.Expect(pulsarpb.BaseCommand_CLOSE_CONSUMER)
			p.Expect(pulsarpb.BaseCommand_SUCCESS)
			p.Subscribe(brokertest.Subscribing{Topic: brokertest.Name(1), Name: "time", Id: 9, Latest: true})
			if first == "" {
				continue
			}
			p.Flow(9, 1)
			if _, body := p.Receive(); body != first {
				t.Errorf("time %d: %s instead of %s", at, body, first)
			}
		}
		latest := &pulsarpb.MessageIdData{LedgerId: proto.Uint64(math.MaxInt64), EntryId: proto.Uint64(math.MaxInt64)}
		earliest := &pulsarpb.MessageIdData{LedgerId: proto.Uint64(math.MaxUint64), EntryId: proto.Uint64(math.MaxUint64)}
		for _, transient := range []bool{false, true} {
			sub := brokertest.Subscribing{
				Topic: brokertest.Name(1), Name: fmt.Sprint("s", transient), Id: 7, Latest: true, Transient: transient,
			}
			p.Subscribe(sub)
			for _, x := range []struct {
				to    *pulsarpb.MessageIdData
				first string
			}{{ids[2], "2"}, {earliest, "0"}, {latest, ""}} {
				p.Send(seekTo(p, 7, x.to))
				p.Expect(pulsarpb.BaseCommand_CLOSE_CONSUMER)
				p.Expect(pulsarpb.BaseCommand_SUCCESS)
				p.Subscribe(sub)
				p.Flow(7, 1)
				if x.first == "" {
					continue
				}
				if _, body := p.Receive(); body != x.first {
					t.Errorf("%s instead of %s", body, x.first)
				}
			}
			p.Succeeds(&pulsarpb.BaseCommand{
				Type:          pulsarpb.BaseCommand_CLOSE_CONSUMER.Enum(),
				CloseConsumer: &pulsarpb.CommandCloseConsumer{ConsumerId: proto.Uint64(7), RequestId: p.Id()},
			})
		}
		if got := p.Fails(seekTo(p, 7, earliest)).GetError(); got != pulsarpb.ServerError_MetadataError {
			t.Errorf("closed consumer: %v", got)
		}
		p.Subscribe(brokertest.Subscribing{Topic: brokertest.Name(1), Name: "s", Id: 7})
		if got := p.Fails(seekTo(p, 7, nil)).GetError(); got != pulsarpb.ServerError_NotAllowedError {
			t.Errorf("nowhere: %v", got)
		}
	})
}

// A consumer that is back before its seek is stored gets no answer, and so no message, before the seek's SUCCESS.
func TestSubscribeWaitsForTheSeek(t *testing.T) {
	for _, seek := range []*pulsarpb.CommandSeek{
		{MessageId: &pulsarpb.MessageIdData{LedgerId: new(^uint64(0)), EntryId: new(^uint64(0))}}, {MessagePublishTime: new(uint64(1))},
	} {
		brokertest.OnStage(t, nil, func(g *brokertest.Stage) {
			s := brokertest.Subscribing{Topic: brokertest.Name(1), Name: "s", Id: 1}
			g.Subscribe(s)
			g.Publish(1, 0, "x")
			g.Cluster.Delay(1, time.Second)
			seek.ConsumerId, seek.RequestId = &s.Id, g.Id()
			g.Send(&pulsarpb.BaseCommand{Type: pulsarpb.BaseCommand_SEEK.Enum(), Seek: seek})
			g.Expect(pulsarpb.BaseCommand_CLOSE_CONSUMER)
			again := g.Id()
			g.Send(s.Command(again))
			for _, want := range []uint64{*seek.RequestId, *again} {
				if got := g.Expect(pulsarpb.BaseCommand_SUCCESS).Success.GetRequestId(); got != want {
					t.Errorf("request %d is answered where %d should be", got, want)
				}
			}
			g.Cluster.Delay(1, 0)
			g.Flow(1, 1)
			g.Receive()
		})
	}
}
