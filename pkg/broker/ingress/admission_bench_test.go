package ingress_test

import (
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"geminga/pkg/broker/ingress"
	"geminga/pkg/broker/serving"
	"geminga/pkg/testkit/bookietest"
	"geminga/pkg/testkit/brokertest"
)

// BenchmarkFrameMemory publishes over a socket in each mode, 100 messages at a time.
func BenchmarkFrameMemory(b *testing.B) {
	for _, mode := range modes() {
		b.Run(fmt.Sprintf("mode=%s", mode), func(b *testing.B) {
			benchmarkAdmission(b, ingress.Admission{FrameMemory: mode})
		})
	}
}

func modes() []ingress.FrameMemoryMode {
	return []ingress.FrameMemoryMode{
		ingress.FrameMemoryDisabled, ingress.FrameMemoryTracking, ingress.FrameMemoryAuto, ingress.FrameMemoryEnabled,
	}
}

// BenchmarkPublishRate publishes under limits that are never reached.
func BenchmarkPublishRate(b *testing.B) {
	const never = 1 << 40
	for what, a := range map[string]ingress.Admission{
		"none": {}, "topic": {TopicRate: serving.Rate{Messages: never, Bytes: never}}, "both": {
			TopicRate: serving.Rate{Messages: never}, BrokerRate: serving.Rate{Messages: never},
		},
	} {
		b.Run("limits="+what, func(b *testing.B) { benchmarkAdmission(b, a) })
	}
}

const benchWindow = 100

func benchmarkAdmission(b *testing.B, a ingress.Admission) {
	cluster := bookietest.New(bookietest.Options{})
	b.Cleanup(cluster.Close)
	s := brokertest.StartOn(b, cluster, func(o *brokertest.Options) { o.Loops, o.Admission = 1, a })
	c, err := net.Dial("tcp", strings.TrimPrefix(s.Self().ServiceURL, "pulsar://"))
	if err != nil {
		b.Fatal(err)
	}
	defer func() { _ = c.Close() }()
	t := &testing.T{}
	p := &brokertest.Peer{T: t, Conn: c}
	p.Handshake()
	p.Producer(brokertest.Name(1), 1, "")
	var frames []byte
	for i := range benchWindow {
		frames = append(frames, brokertest.SendFrame(t, 1, uint64(i), strings.Repeat("x", 128))...)
	}
	_ = c.SetDeadline(time.Time{})
	head := make([]byte, 1<<16)
	round := func() {
		if _, err := c.Write(frames); err != nil {
			b.Fatal(err)
		}
		for range benchWindow {
			if _, err := io.ReadFull(c, head[:4]); err != nil {
				b.Fatal(err)
			}
			if _, err := io.ReadFull(c, head[:binary.BigEndian.Uint32(head)]); err != nil {
				b.Fatal(err)
			}
		}
	}
	for range 100 {
		round()
	}
	b.ReportAllocs()
	b.ResetTimer()
	for range b.N {
		round()
	}
	b.StopTimer()
	b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N*benchWindow), "ns/message")
}
