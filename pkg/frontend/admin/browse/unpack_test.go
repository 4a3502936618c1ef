package browse

import (
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"geminga/pkg/kafkalog/kafkabatch"
	"geminga/pkg/testkit/kafkatest"
)

func TestKafkasRecords(t *testing.T) {
	records := []kafkatest.Record{
		{Timestamp: 5, Key: []byte{0xff}, Value: []byte("one"), Headers: []kmsg.Header{{Key: "h", Value: []byte("v")}}},
		{Timestamp: 6, Key: []byte("k")},
	}
	for codec := range int16(5) {
		batch := kafkatest.Batch(records, func(b *kmsg.RecordBatch) { b.Attributes = codec })
		s := &scan{
			log: &storedLog{}, query: &Query{limit: 9, maxScanBytes: 1000, maxValueBytes: 9}, until: time.Now().Add(time.Hour),
			decoders: decoders{newest: new(int64(-1))},
		}
		_, err := s.scanEntry(t.Context(), entry{payload: kafkabatch.AppendEntry(nil, batch, kafkabatch.Stamp{BaseOffset: 1 << 60})})
		if err != nil {
			t.Fatal(err)
		}
		var got string
		for _, f := range s.Found {
			m := f.Message
			got += fmt.Sprintln(m.Offset, m.EventTime, m.Key.Data, m.Value.Encoding, m.Value.Data, m.Properties)
		}
		if want := "1152921504606846976 5 /w== text one map[h:v]\n1152921504606846977 6 k null  map[]\n"; got != want {
			t.Errorf("codec %d:\n%s", codec, got)
		}
	}
}
