package kafka

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"geminga/integration/internal/testkit"
	"geminga/pkg/remote/adminclient"
)

func beginAtEarliest(ctx context.Context, t *testing.T, cl *kgo.Client, groupID string) {
	t.Helper()
	configureGroup(ctx, t, cl, groupID, "share.auto.offset.reset", "earliest")
}

func configureGroup(ctx context.Context, t *testing.T, cl *kgo.Client, groupID, name, value string) {
	t.Helper()
	req := kmsg.NewPtrIncrementalAlterConfigsRequest()
	req.Resources = []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: groupID,
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: name, Value: &value}},
	}}
	if r := testkit.Must[*kmsg.IncrementalAlterConfigsResponse](t)(req.RequestWith(ctx, cl)).Resources[0]; r.ErrorCode != 0 {
		t.Fatalf("configure %s: error %d", groupID, r.ErrorCode)
	}
}

// acceptShared has a member accept so many different records, and leave.
func (s *groupSite) acceptShared(groupID, topic string, count int) {
	s.t.Helper()
	cl, ctx, seen := s.client(kgo.ShareGroup(groupID), kgo.ConsumeTopics(topic)), s.ctx(), map[string]bool{}
	defer cl.Close()
	for len(seen) < count {
		fetches := cl.PollFetches(ctx)
		testkit.AllSucceed(s.t, fetches.Err())
		fetches.EachRecord(func(r *kgo.Record) {
			at := fmt.Sprint(r.Partition, "/", r.Offset)
			if seen[at] {
				s.t.Errorf("%s came twice", at)
			}
			seen[at] = true
			r.Ack(kgo.AckAccept)
		})
	}
	testkit.AllSucceed(s.t, cl.FlushAcks(ctx))
}

func TestShareGroupsAreAdministeredOnAnyBroker(t *testing.T) {
	t.Parallel()
	const id, each = "a/b c", 10
	s := clusterForGroups(t, 2)
	s.createTopic("t")
	beginAtEarliest(s.ctx(), t, s.client(), id)
	s.fill("t", each)
	s.acceptShared(id, "t", each*groupPartitions)
	s.fill("t", 1)
	testkit.MustAdmin(t, s.brokers[0], "PUT", "persistent/public/default/t/unload", "")
	for _, asked := range s.brokers {
		client := adminclient.New(adminclient.Options{URLs: []string{"http://" + asked.HTTP}})
		g := testkit.Must[adminclient.GroupDetail](t)(client.KafkaGroup(s.ctx(), id))
		list := testkit.Must[adminclient.List[adminclient.ListedGroup]](t)(client.KafkaGroups(s.ctx(), adminclient.Filter{Fresh: true}))
		shown, _ := json.Marshal([]any{g.Type, g.Lag, len(g.Partitions), list.Items[0].Lag, s.backlog(asked, "t", id)})
		if want := fmt.Sprintf(`["share",%d,%[1]d,%[1]d,%[1]d]`, groupPartitions); string(shown) != want {
			t.Errorf("%s shows %s, want %s", asked.Name, shown, want)
		}
	}
	client := adminclient.New(adminclient.Options{URLs: []string{"http://" + s.brokers[1].HTTP}})
	testkit.Must[adminclient.ResetPlan](t)(client.ResetKafkaGroup(s.ctx(), id, adminclient.GroupReset{Offset: new(int64(each - 1))}))
	s.acceptShared(id, "t", 2*groupPartitions)
	testkit.AllSucceed(t, client.DeleteKafkaGroup(s.ctx(), id, nil))
	if left := s.backlog(s.brokers[0], "t", id); left >= 0 {
		t.Errorf("the deleted group has a subscription with a backlog of %d", left)
	}
}

func TestAShareGroupThatIsRestoredWithItsTopicGetsNoAbortedRecord(t *testing.T) {
	t.Parallel()
	const id = "a/b c"
	sets := []string{"objectStores=local=file://" + t.TempDir(), "transactionCoordinatorEnabled=true"}
	s, into := standaloneForGroups(t, sets...), standaloneForGroups(t, sets...)
	s.createTopic("t")
	beginAtEarliest(s.ctx(), t, s.client(), id)
	configureGroup(s.ctx(), t, s.client(), id, "share.isolation.level", "read_committed")
	s.fill("t", 1)
	s.acceptShared(id, "t", groupPartitions)
	open := s.client(kgo.TransactionalID("open"))
	testkit.AllSucceed(t, open.BeginTransaction(),
		open.ProduceSync(s.ctx(), &kgo.Record{Topic: "t", Value: []byte("aborted")}).FirstErr(),
		s.client().ProduceSync(s.ctx(), &kgo.Record{Topic: "t", Value: []byte("next")}).FirstErr())
	job := func(at *groupSite, r adminclient.BackupRequest) adminclient.BackupResult {
		return testkit.Must[adminclient.BackupResult](t)(testkit.BackupJob(s.ctx(), at.brokers[0], r))
	}
	part := adminclient.BackupRequest{Kind: "restore", Only: "public/default"}
	part.Backup = job(s, adminclient.BackupRequest{Kind: "backup"}).Backup.ID
	job(into, part)

	fetches := into.client(kgo.ShareGroup(id), kgo.ConsumeTopics("t")).PollFetches(s.ctx())
	testkit.AllSucceed(t, fetches.Err())
	if got := string(fetches.Records()[0].Value); got != "next" {
		t.Errorf("the restored group goes on with %q", got)
	}

	configureGroup(s.ctx(), t, s.client(), id, "share.delivery.count.limit", "9")
	part.As = "public/copy"
	if notes := fmt.Sprint(job(s, part).Restored.Notes); !strings.Contains(notes, "keep their present configs") {
		t.Errorf("a restore beside changed configs notes %s", notes)
	}
}
