package kafka

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kversion"

	"geminga/integration/internal/testkit"
)

// The member commits by name, as Java's classic consumer does, and only after its topic has been replaced.
func TestAGroupMissesNothingOfATopicThatIsCreatedAgain(t *testing.T) {
	t.Parallel()
	site := standaloneForGroups(t)
	for _, name := range []string{"eager", "cooperative"} {
		t.Run(name, func(t *testing.T) {
			s := site.in(t)
			s.createTopic(name)
			s.fill(name, 2)
			late := s.client(slices.Concat(groupStyles[name].options, []kgo.Opt{
				kgo.ConsumerGroup(name), kgo.ConsumeTopics(name), kgo.DisableAutoCommit(), kgo.BlockRebalanceOnPoll(),
				kgo.MaxVersions(kversion.V2_7_0()), kgo.MetadataMinAge(time.Minute),
			})...)
			defer late.AllowRebalance()
			fetches := late.PollFetches(s.ctx())
			testkit.AllSucceed(t, fetches.Err())
			late.PauseFetchTopics(name)

			testkit.MustAdmin(t, s.brokers[0], "DELETE", "persistent/public/default/"+name+"/partitions?force=true", "")
			s.createTopic(name)
			s.fill(name, 3)
			if err := late.CommitRecords(s.ctx(), fetches.Records()...); !errors.Is(err, kerr.UnknownMemberID) {
				t.Fatalf("a commit of positions in the deleted topic: %v", err)
			}
			late.CloseAllowingRebalance()
			s.awaitRead(18, s.member(name, name, kgo.ConsumeResetOffset(kgo.NewOffset().AtEnd())))
		})
	}
}
