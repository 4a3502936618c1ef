package schema

import (
	"crypto/rand"
	"encoding/binary"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"geminga/pkg/messaging/policy"
	pb "geminga/rpc/pulsarpb"
)

// realPulsar is a connection to a Pulsar that has a namespace with one topic for each strategy.
type realPulsar struct {
	t      *testing.T
	conn   net.Conn
	prefix string // of the namespaces
	topic  string // the one in use, without its domain
	lastID uint64
}

func dialPulsar(t *testing.T) *realPulsar {
	conn, err := net.Dial("tcp", "127.0.0.1:6650")
	must(t, err)
	t.Cleanup(func() { conn.Close() })
	p := &realPulsar{t: t, conn: conn, prefix: "public/verdicts-" + rand.Text()}
	p.ask(pb.BaseCommand_CONNECT, &pb.BaseCommand{
		Connect: &pb.CommandConnect{ClientVersion: new("verdicts"), ProtocolVersion: new(int32(21))},
	})
	for _, s := range strategies {
		p.rest("PUT", "namespaces/"+p.prefix+string(s), "{}")
		p.rest("PUT", "namespaces/"+p.prefix+string(s)+"/schemaCompatibilityStrategy", `"`+string(s)+`"`)
		p.fresh(s)
		p.rest("PUT", "persistent/"+p.topic, "")
		// A producer keeps the topic in use, so that a consumer's schema is checked and never registered.
		producer := &pb.CommandProducer{Topic: p.name(), ProducerId: p.id(), RequestId: p.id()}
		if answer := p.ask(pb.BaseCommand_PRODUCER, &pb.BaseCommand{Producer: producer}); answer.ProducerSuccess == nil {
			t.Fatal(answer)
		}
	}
	return p
}

func (p *realPulsar) fresh(s policy.SchemaStrategy) judge {
	p.topic = p.prefix + string(s) + "/t"
	p.rest("DELETE", "schemas/"+p.topic+"/schema?force=true", "")
	return p
}

func (p *realPulsar) register(s Schema) (int64, bool) {
	request := &pb.CommandGetOrCreateSchema{RequestId: p.id(), Topic: p.name(), Schema: toWire(s)}
	answer := p.ask(pb.BaseCommand_GET_OR_CREATE_SCHEMA, &pb.BaseCommand{GetOrCreateSchema: request}).GetOrCreateSchemaResponse
	if len(answer.SchemaVersion) == 0 {
		p.t.Logf("%.200q: %.300q", s.Data, answer.GetErrorMessage())
		return 0, false
	}
	return int64(binary.BigEndian.Uint64(answer.SchemaVersion)), true
}

func (p *realPulsar) subscribe(s Schema) bool {
	request := &pb.CommandSubscribe{
		Topic: p.name(), Subscription: new("s"), SubType: pb.CommandSubscribe_Shared.Enum(), ConsumerId: p.id(),
		RequestId: p.id(), Schema: toWire(s),
	}
	answer := p.ask(pb.BaseCommand_SUBSCRIBE, &pb.BaseCommand{Subscribe: request})
	p.ask(pb.BaseCommand_CLOSE_CONSUMER, &pb.BaseCommand{
		CloseConsumer: &pb.CommandCloseConsumer{ConsumerId: request.ConsumerId, RequestId: p.id()},
	})
	return answer.Success != nil
}

func (p *realPulsar) name() *string { return new("persistent://" + p.topic) }

func (p *realPulsar) id() *uint64 {
	p.lastID++
	return new(p.lastID)
}

func (p *realPulsar) ask(kind pb.BaseCommand_Type, command *pb.BaseCommand) *pb.BaseCommand {
	command.Type = &kind
	body, err := proto.Marshal(command)
	must(p.t, err)
	p.conn.SetDeadline(time.Now().Add(time.Minute))
	sizes := []uint32{uint32(len(body) + 4), uint32(len(body))}
	frame, _ := binary.Append(nil, binary.BigEndian, sizes)
	_, err = p.conn.Write(append(frame, body...))
	must(p.t, err)
	must(p.t, binary.Read(p.conn, binary.BigEndian, sizes))
	body = make([]byte, sizes[1])
	_, err = io.ReadFull(p.conn, body)
	must(p.t, err)
	var answer pb.BaseCommand
	must(p.t, proto.Unmarshal(body, &answer))
	if answer.Ping != nil {
		return p.ask(pb.BaseCommand_PONG, &pb.BaseCommand{Pong: &pb.CommandPong{}})
	}
	return &answer
}

func (p *realPulsar) rest(method, path, body string) {
	request, _ := http.NewRequest(method, "http://127.0.0.1:8080/admin/v2/"+path, strings.NewReader(body))
	request.Header.Set("Content-Type", "application/json")
	answer, err := (&http.Client{Timeout: time.Minute}).Do(request)
	must(p.t, err)
	defer answer.Body.Close()
	reason, _ := io.ReadAll(answer.Body)
	if answer.StatusCode >= 300 {
		p.t.Fatalf("%s %s: %s %s", method, path, answer.Status, reason)
	}
}
