package admin

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"geminga/pkg/messaging/entryformat"
	"geminga/pkg/messaging/protocol"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/storage/metadata"
	"geminga/pkg/testkit/brokertest"
	"geminga/pkg/testkit/loopback"
	"geminga/rpc/pulsarpb"
)

// twoBrokers is a cluster whose brokers call each other by HTTP. The tests ask only the first.
type twoBrokers struct {
	t       *testing.T
	brokers [2]*brokertest.Broker
	ports   [2]*httptest.Server
}

func startTwoBrokers(t *testing.T, changes ...func(*brokertest.Options)) *twoBrokers {
	c, bookies, members := &twoBrokers{t: t}, memoryBookies(t), &brokertest.FixedMembers{}
	for group := range ledger.GroupID(3) {
		bookies.Delay(group+1, time.Millisecond) // or latencies are zero in virtual time
	}
	bookies.Transact(metadata.Txn{}.Then(metadata.Put(metadata.UUIDKey, []byte("uuid"))))
	for i := range c.brokers {
		port := loopback.Of(t).HTTP(nil)
		c.brokers[i] = brokertest.StartOn(t, bookies, func(o *brokertest.Options) {
			o.ID, o.Members, o.AdvertisedWebURL = fmt.Sprint("broker-", i), members, port.URL
			o.Scalable.Peers, o.Transactions.Peers = port.Client(), port.Client()
			for _, change := range changes {
				change(o)
			}
		})
		c.ports[i], port.Config.Handler = port, newHandler(t, Options{Broker: BrokerOf(c.brokers[i].Server), Client: port.Client()})
		t.Cleanup(port.Close) // before its broker
	}
	members.Set(c.brokers[0].Self(), c.brokers[1].Self())
	return c
}

var shortPaths = strings.NewReplacer("$T", pathAdmin+"/persistent/public/default", "$N", pathAdmin+"/namespaces/public/default",
	"$G", pathOwn, "$P", "persistent/public/default")

func (c *twoBrokers) call(method, path, body string) *httptest.ResponseRecorder {
	return withHeaders(c.ports[0].Config.Handler, method, shortPaths.Replace(path), body, headerForward, "true")
}

func (c *twoBrokers) must(method, path, body string) []byte {
	c.t.Helper()
	w := c.call(method, path, body)
	if w.Code/100 != 2 {
		c.t.Fatalf("%s %s: %d %s", method, path, w.Code, w.Body)
	}
	return w.Body.Bytes()
}

func get[T any](c *twoBrokers, path string) (answer T) {
	c.t.Helper()
	if err := json.Unmarshal(c.must(http.MethodGet, path, ""), &answer); err != nil {
		c.t.Fatal(err)
	}
	return answer
}

func fullName(local string) string { return "persistent://public/default/" + local }

// connect returns a client of the broker that owns a topic.
func (c *twoBrokers) connect(local string) *brokertest.Peer {
	c.t.Helper()
	owner := get[struct{ HTTPURL string }](c, "/lookup/v2/topic/$P/"+local)
	if owner.HTTPURL == c.ports[0].URL {
		return brokertest.Connect(c.t, c.brokers[0])
	}
	return brokertest.Connect(c.t, c.brokers[1])
}

// producer returns a function that stores an entry.
func (c *twoBrokers) producer(local string) func(millis uint64, m *pulsarpb.MessageMetadata, body []byte) {
	p, sequence := c.connect(local), uint64(0)
	p.Producer(fullName(local), 1, "")
	return func(millis uint64, m *pulsarpb.MessageMetadata, body []byte) {
		c.t.Helper()
		sequence++
		m.ProducerName, m.SequenceId, m.PublishTime = new("p"), &sequence, &millis
		section, err := entryformat.AppendSection(nil, m, body)
		frame, bad := protocol.AppendPayloadFrame(nil, &pulsarpb.BaseCommand{
			Type: pulsarpb.BaseCommand_SEND.Enum(), Send: &pulsarpb.CommandSend{ProducerId: new(uint64(1)), SequenceId: &sequence},
		}, section)
		brokertest.Steps(c.t, err, nil, bad, nil)
		p.Write(frame)
		p.Expect(pulsarpb.BaseCommand_SEND_RECEIPT)
	}
}

func (c *twoBrokers) publish(local string, n int) {
	send := c.producer(local)
	for range n {
		send(1, &pulsarpb.MessageMetadata{}, []byte("x"))
	}
}
