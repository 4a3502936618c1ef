package admin

import (
	"encoding/binary"
	"fmt"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"geminga/pkg/frontend/admin/browse"
	"geminga/pkg/messaging/entryformat"
	"geminga/pkg/testkit/brokertest"
	"geminga/pkg/testkit/bubble"
	"geminga/rpc/pulsarpb"
)

type messagePage struct {
	Messages    []browse.Message
	Next, Start string
	End         bool
}

func (p messagePage) values() (values []string) {
	for _, m := range p.Messages {
		values = append(values, m.Value.Data)
	}
	return values
}

// browseAll goes from page to page until the end.
func (c *twoBrokers) browseAll(local, from, query string) (values []string) {
	c.t.Helper()
	for range 1000 {
		page := get[messagePage](c, "$G/messages/$P/"+local+"?"+from+"&"+query)
		values, from = append(values, page.values()...), "cursor="+page.Next
		if page.End {
			return values
		}
	}
	c.t.Fatalf("%s: the pages do not end", query)
	return nil
}

// batchOf gives each message its first letter as the key.
func batchOf(values ...string) (*pulsarpb.MessageMetadata, []byte) {
	var body []byte
	for _, v := range values {
		single, _ := proto.Marshal(&pulsarpb.SingleMessageMetadata{PayloadSize: new(int32(len(v))), PartitionKey: new(v[:1])})
		body = append(append(binary.BigEndian.AppendUint32(body, uint32(len(single))), single...), v...)
	}
	m := &pulsarpb.MessageMetadata{
		NumMessagesInBatch: new(int32(len(values))), Compression: pulsarpb.CompressionType_ZLIB.Enum(),
		UncompressedSize: new(uint32(len(body))),
	}
	body, _ = entryformat.Compress(m.GetCompression(), body)
	return m, body
}

func TestEveryWayOfPagingShowsEachMessageOnceAndInOrder(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := startTwoBrokers(t)
		c.must("PUT", "$T/t/partitions", "7")
		var all []string
		for round := range 2 {
			for i := range 6 { // the last partition is never used
				local := fmt.Sprint("t-partition-", i)
				send, at := c.producer(local), 100*(6*round+i+1)
				values := []string{fmt.Sprint("a", at), fmt.Sprint("b", at), fmt.Sprint("c", at), fmt.Sprint("d", at)}
				m, body := batchOf(values[:3]...)
				send(uint64(at), m, body)
				send(uint64(at+1), &pulsarpb.MessageMetadata{}, []byte(values[3]))
				all = append(all, values...)
				c.must("PUT", "$T/"+local+"/unload", "") // the next round has a new ledger
			}
		}
		reversed := slices.Clone(all)
		slices.Reverse(reversed)
		for _, size := range []string{"limit=1", "limit=5", "limit=1000", "maxScanBytes=1", "maxScanBytes=1500&limit=4"} {
			for _, way := range []struct {
				from, query string
				want        []string
			}{
				{"from=earliest", "", all},
				{"from=latest", "direction=backward", reversed},
				{"from=1101", "", all[43:]},
				{"from=1970-01-01T00:00:00.201Z", "direction=backward", reversed[41:]},
				{"from=earliest", "text=B1", []string{"b100", "b1000", "b1100", "b1200"}},
				{"from=latest", "direction=backward&key=c&partition=1", []string{"c800", "c200"}},
			} {
				if got := c.browseAll("t", way.from, way.query+"&"+size); !slices.Equal(got, way.want) {
					t.Errorf("%s %s %s: %v\nwant %v", way.from, way.query, size, got, way.want)
				}
			}
		}
		third := get[messagePage](c, "$G/messages/$P/t-partition-2?from=earliest").Messages[1]
		if got := c.browseAll("t", "from="+third.ID, "partition=2"); got[0] != "b300" || len(got) != 7 || third.Partition != 2 {
			t.Errorf("from %+v: %v", third, got)
		}
		if subscriptions := get[[]string](c, "$T/t/subscriptions"); len(subscriptions) > 0 {
			t.Errorf("browsing has left %v", subscriptions)
		}
	})
}

func TestFollowing(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := startTwoBrokers(t)
		c.must("PUT", "$T/t/partitions", "2")
		c.must("PUT", "$T/t/subscription/s", "")
		c.publish("t-partition-0", 3)
		cursor := get[messagePage](c, "$G/messages/$P/t?limit=2").Start
		c.must("POST", "$T/t/partitions", "3")
		for i := range 3 {
			c.publish(fmt.Sprint("t-partition-", i), 1)
			page := get[messagePage](c, "$G/messages/$P/t?cursor="+cursor)
			cursor = page.Next
			if len(page.Messages) != 1 || page.Messages[0].Partition != i || !page.End {
				t.Errorf("partition %d: %+v", i, page)
			}
			c.must("PUT", "$T/t/unload", "")
		}
		stats := string(c.must("GET", "$T/t/partitioned-stats?perPartition=false", ""))
		if !strings.Contains(stats, `"msgBacklog":6,`) {
			t.Errorf("looking has acknowledged something: %s", stats)
		}
	})
}

func TestWhatEntriesHold(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := startTwoBrokers(t)
		c.must("POST", pathAdmin+"/schemas/public/default/t/schema",
			`{"type":"AVRO","schema":"{\"type\":\"record\",\"name\":\"R\",\"fields\":[{\"name\":\"n\",\"type\":\"long\"}]}"}`)
		send := c.producer("t")
		version := func(n uint64) *pulsarpb.MessageMetadata {
			return &pulsarpb.MessageMetadata{SchemaVersion: binary.BigEndian.AppendUint64(nil, n)}
		}
		chunk := func(uuid string, i int32, body string) {
			send(1, &pulsarpb.MessageMetadata{Uuid: &uuid, ChunkId: &i, NumChunksFromMsg: new(int32(3))}, []byte(body))
		}
		send(1, version(0), binary.AppendVarint(nil, 1<<53+1))
		send(1, version(0), []byte{0xff})
		send(1, version(9), []byte("lost"))
		chunk("u", 0, "in ")
		chunk("u", 1, "three ")
		chunk("orphan", 2, "tail")
		chunk("u", 1, "three ")
		chunk("u", 2, "chunks")
		send(1, &pulsarpb.MessageMetadata{NullValue: new(true), PartitionKey: new("/w=="), PartitionKeyB64Encoded: new(true)}, nil)
		send(1, &pulsarpb.MessageMetadata{}, nil)
		send(1, &pulsarpb.MessageMetadata{NumMessagesInBatch: new(int32(1))}, []byte("junk"))
		send(1, &pulsarpb.MessageMetadata{}, []byte(strings.Repeat("long ", 100)+"needle"))
		send(1, &pulsarpb.MessageMetadata{}, []byte{2})
		want := []string{
			`json {"n":9007199254740993} `, "base64 /w== the message does not fit", "text lost the topic has no version 9",
			"text tail this is the last chunk",
			"text in three chunks ", "null  ", "text  ", "text junk message 0 of a batch of 1 is malformed",
			"text long long long long long long  ",
			`json {"n":1} `,
		}
		page := get[messagePage](c, "$G/messages/$P/t?from=earliest&maxValueBytes=30")
		if len(page.Messages) != len(want) {
			t.Fatalf("%+v", page)
		}
		for i, m := range page.Messages {
			if got := m.Value.Encoding + " " + m.Value.Data + " " + m.Value.Error; !strings.HasPrefix(got, want[i]) {
				t.Errorf("%q, want %q", got, want[i])
			}
		}
		if m := page.Messages; m[0].SchemaType != "AVRO" || m[4].Chunks != 3 || m[5].Key.Encoding != "base64" ||
			!m[8].Value.Truncated ||
			m[0].SchemaGuessed || !m[9].SchemaGuessed {
			t.Errorf("%+v", m)
		}
		for text, want := range map[string]string{"needle": "long", "740993": `{"n"`, "ree+chu": "in t"} {
			got := c.browseAll("t", "from=latest", "direction=backward&maxValueBytes=4&text="+text)
			if !slices.Equal(got, []string{want}) {
				t.Errorf("%s: %q", text, got)
			}
		}
	})
}

func TestBrowsingWhatOnlyCompactionHasKept(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := startTwoBrokers(t)
		send := c.producer("t")
		for _, values := range [][]string{{"a1", "b1"}, {"c1"}, {"a2"}, {"c2", "d1"}} {
			m, body := batchOf(values...)
			send(1, m, body)
		}
		c.must("PUT", "$T/t/compaction", "")
		brokertest.Eventually(t, "compacted", func() bool {
			return get[struct{ Status string }](c, "$T/t/compaction").Status == "SUCCESS"
		})
		c.must("PUT", "$T/t/unload", "")
		c.publish("t", 1)
		c.must("POST", "$T/t/trim", "")
		for _, size := range []string{"&limit=1", "&limit=9"} {
			got := fmt.Sprint(c.browseAll("t", "from=earliest", size), c.browseAll("t", "", "direction=backward"+size))
			if got != "[b1 a2 c2 d1 x] [x d1 c2 a2 b1]" {
				t.Error(size, got)
			}
		}
	})
}

func TestBrowsingThatIsRefused(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := startTwoBrokers(t)
		c.must("PUT", "$T/t/partitions", "2")
		c.must("PUT", "$T/wide/partitions", "1001")
		for request, want := range map[string]string{
			"$P/none": "404", "non-persistent/public/default/t": "405", "$P/wide": "400 choose a partition",
			"$P/wide?partition=1000": "200",
			"$P/t?from=1:2":          "400 one partition", "$P/t?from=noon": "400 from must be", "$P/t?cursor=!": "400 cursor",
			"$P/t?cursor=AAAAAA": "400 other partitions",
			"$P/t?partition=2":   "400 2 partitions", "$P/t?limit=1001": "400 limit", "$P/t?maxScanBytes=0": "400 maxScanBytes",
			"$P/t?direction=up": "400 direction",
		} {
			code, reason, _ := strings.Cut(want, " ")
			if w := c.call("GET", "$G/messages/"+request, ""); fmt.Sprint(w.Code) != code || !strings.Contains(w.Body.String(), reason) {
				t.Errorf("%s: %d %s", request, w.Code, w.Body)
			}
		}
		if topics := string(c.must("GET", "$G/topics?fresh=true&search=none", "")); !strings.Contains(topics, `"total":0`) {
			t.Errorf("browsing has created a topic: %s", topics)
		}
	})
}
