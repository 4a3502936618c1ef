package policies

import (
	"strings"
	"testing"
)

func TestChanges(t *testing.T) {
	const week = `{"retentionTimeInMinutes":10080,"retentionSizeInMB":1024}`
	for _, c := range []struct {
		args, before, after string
		asks                bool
	}{
		{
			"retention 90s", `{"retentionTimeInMinutes":0,"retentionSizeInMB":0}`,
			`{"retentionSizeInMB":-1,"retentionTimeInMinutes":2}`, false,
		},
		{"retention size=10GB", week, `{"retentionSizeInMB":9537,"retentionTimeInMinutes":10080}`, false},
		{"retention time=unlimited size=1MiB", week, `{"retentionSizeInMB":1,"retentionTimeInMinutes":-1}`, true},
		{"retention 0", week, `{"retentionSizeInMB":0,"retentionTimeInMinutes":0}`, true},
		{"message-ttl 1ms", `0`, `1`, true},
		{"message-ttl off", `5`, `0`, false},
		{"backlog-size 1MB", `null`, `{"limitSize":1000000,"limitTime":-1,"policy":"producer_request_hold"}`, false},
		{
			"backlog-size action=evict", `{"limit":5,"limitSize":5,"policy":"producer_exception"}`,
			`{"limitSize":5,"policy":"consumer_backlog_eviction"}`, true,
		},
		{
			"inactive-topics when=caught-up", `{"deleteWhileInactive":true}`,
			`{"deleteWhileInactive":true,"inactiveTopicDeleteMode":"delete_when_subscriptions_caught_up"}`, true,
		},
		{
			"auto-topic-creation partitions=none", `{"topicType":"partitioned","defaultNumPartitions":2}`,
			`{"topicType":"non-partitioned"}`, false,
		},
		{"max-producers 10,000", `null`, `10000`, false},
		{"max-producers 1,5", `null`, `not a whole number`, false},
		{"retention 1d 1GB", week, `a second value`, false},
		{"retention age=1d", week, `no part "age"`, false},
	} {
		args := strings.Fields(c.args)
		p, _ := named(args[0])
		v, err := p.parse(args[1:], []byte(c.before))
		if err != nil {
			if !strings.Contains(err.Error(), c.after) {
				t.Errorf("%s: %v", c.args, err)
			}
			continue
		}
		text, _ := v.encode()
		if asks := p.tightens(decode([]byte(c.before)), v); string(text) != c.after || asks != c.asks {
			t.Errorf("%s gives %s, and asks: %v", c.args, text, asks)
		}
	}
}
