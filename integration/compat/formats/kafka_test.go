package formats

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"reflect"
	"strconv"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func exists(file string) bool {
	_, err := os.Stat(file)
	return !errors.Is(err, fs.ErrNotExist)
}

// checkKafka compares what Kafka's clients see with a kafka.json.
func checkKafka(ctx context.Context, t *testing.T, address, file string) {
	client, err := kgo.NewClient(kgo.SeedBrokers(address))
	check(t, err)
	defer client.Close()
	for name, want := range readJSON[map[string]any](t, file) {
		var got any
		switch topic, what, _ := strings.Cut(name, " "); what {
		case "":
			got = committedOffsets(ctx, t, kadm.NewClient(client))
		case "configs":
			got = ownConfigs(ctx, t, kadm.NewClient(client), topic)
		default:
			partition, err := strconv.Atoi(what)
			check(t, err)
			got = committedRecords(ctx, t, address, topic, int32(partition))
		}
		if !reflect.DeepEqual(got, want) {
			t.Errorf("%s: %v, want %v", name, got, want)
		}
	}
}

// committedOffsets returns those of all groups in the topic clicks.
func committedOffsets(ctx context.Context, t *testing.T, admin *kadm.Client) (all []any) {
	groups, err := admin.ListGroups(ctx)
	check(t, err)
	for _, group := range groups.Groups() {
		offsets, err := admin.FetchOffsets(ctx, group)
		check(t, err)
		for _, o := range offsets.Sorted() {
			if o.Topic == "clicks" {
				all = append(all, float64(o.At))
			}
		}
	}
	return all
}

func ownConfigs(ctx context.Context, t *testing.T, admin *kadm.Client, topic string) map[string]any {
	described, err := admin.DescribeTopicConfigs(ctx, topic)
	check(t, err)
	own := map[string]any{}
	for _, config := range described[0].Configs {
		if config.Source == kmsg.ConfigSourceDynamicTopicConfig {
			own[config.Key] = config.MaybeValue()
		}
	}
	return own
}

// committedRecords writes a record, and returns those before it.
func committedRecords(ctx context.Context, t *testing.T, address, topic string, partition int32) (all []any) {
	client, err := kgo.NewClient(kgo.SeedBrokers(address), kgo.FetchIsolationLevel(kgo.ReadCommitted()),
		kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{topic: {partition: kgo.NewOffset().AtStart()}}))
	check(t, err)
	defer client.Close()
	check(t, client.ProduceSync(ctx, &kgo.Record{Topic: topic, Partition: partition, Key: []byte(endMark)}).FirstErr())
	for {
		fetches := client.PollFetches(ctx)
		check(t, fetches.Err())
		for r := range fetches.RecordsAll() {
			if string(r.Key) == endMark {
				return all
			}
			all = append(all, []any{
				float64(r.Offset), float64(r.Timestamp.UnixMilli()), inPython(r.Key), inPython(r.Value), headersInPython(r.Headers),
			})
		}
	}
}

// inPython writes bytes without quotes as Python does.
func inPython(b []byte) string {
	if b == nil {
		return "None"
	}
	return "b'" + strings.Trim(strconv.Quote(string(b)), `"`) + "'"
}

func headersInPython(headers []kgo.RecordHeader) string {
	if len(headers) == 0 {
		return "None"
	}
	var each []string
	for _, h := range headers {
		each = append(each, fmt.Sprintf("('%s', %s)", h.Key, inPython(h.Value)))
	}
	return "[" + strings.Join(each, ", ") + "]"
}
