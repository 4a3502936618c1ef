package kafka

import (
	"os/exec"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"geminga/integration/internal/testkit"
)

// pair is a move to a Geminga from another Geminga, or from a Kafka.
type pair struct {
	t          *testing.T
	dir        string
	old, fresh *side
}

func newPair(t *testing.T, old, fresh *side) pair {
	p := pair{t, t.TempDir(), old, fresh}
	save(t, p.dir, "old.properties", "\uFEFFbootstrap.servers = "+old.brokers+"\r", "schema.registry.url="+old.registry+"\r")
	return p
}

func (p pair) command(args string) *exec.Cmd {
	if p.old.registry != "" {
		args = "--to-registry " + p.fresh.registry + " " + args
	}
	return shell(p.t, p.dir, "geminga migrate --from old.properties --to kafka://"+p.fresh.brokers+" --pause 50ms --streams 2 "+args)
}

// migrate checks a command's exit code, and that its output has some words.
func (p pair) migrate(args string, code int, words ...string) {
	p.t.Helper()
	cmd := p.command(args)
	out, _ := cmd.CombinedOutput()
	for _, word := range append(words, "") {
		if cmd.ProcessState.ExitCode() != code || !strings.Contains(string(out), word) {
			p.t.Fatalf("migrate %s: want code %d and %q, got %v:\n%s", args, code, word, cmd.ProcessState, out)
		}
	}
}

func TestSteps(t *testing.T) {
	t.Parallel()
	old, _ := startGeminga(t)
	fresh, broker := startGeminga(t)
	p := newPair(t, old, fresh)
	old.setSchemas()
	old.setRules()

	old.create("orders", 2, "retention.ms=7200000")
	fresh.create("orders", 1, "cleanup.policy=compact")
	old.write(append(numbered("orders", 0, 10), numbered("orders", 1, 10)...)...)
	old.deleteBefore("orders", 0, 3)
	old.deleteBefore("orders", 1, 10)
	old.begin("first", numbered("orders", 0, 2)...)(kgo.TryAbort)
	end := old.begin("second", numbered("orders", 0, 2)...)
	old.commit("billing", "orders", 5)
	p.migrate("plan", 0, "1 topic, 1 group, 4 ACLs, 2 quotas and 5 schemas")
	p.migrate("status", 3)
	p.migrate("plan order", 3, "no topic")
	p.migrate("copy", 0, "open transaction")
	fresh.hasCommitted("billing", "orders", 5)
	fresh.hasConfig("orders", "cleanup.policy", "delete")
	fresh.hasRules(old.rules())
	fresh.register(422, "early", `"bytes"`)
	p.migrate("switch --yes --patience 200ms", 5)
	p.migrate("finish --yes", 6, "not switched")

	broker.Kill()
	testkit.Restart(fresh.ctx(), t, broker)
	end(kgo.TryCommit)
	old.commit("billing", "orders", 15)
	testkit.Must[kadm.CreatePartitionsResponses](t)(old.CreatePartitions(old.ctx(), 1, "orders"))
	old.register(200, "later", `"bytes"`)
	p.migrate("verify", 6, "not arrived")
	p.migrate("switch --yes", 0, "Switched 1 topic")
	fresh.hasSchemasOf(old)
	fresh.write(numbered("orders", 1, 1)...)
	p.migrate("cancel --yes", 6, "is switched")
	p.migrate("finish --yes", 0, "Compared 11 records")
	fresh.hasCommitted("billing", "orders", 15)
	fresh.hasConfig("orders", "retention.ms", "7200000")
	fresh.hasConfig("orders", "geminga.migration", "")
	old.remember(kgo.ReadCommitted(), "orders")(fresh)
	old.remember(kgo.ReadUncommitted(), "orders")(fresh)
	p.migrate("copy", 6, "Geminga has records under this name")

	p.retentionOvertakesTheCopy()
	p.aProducerStaysBehind()
	p.aTopicIsMadeAgain()
	p.planTriesEachSchema()
	p.contextsKeepTheirIDs()
	p.oneIDIsTwoSchemas()
}

func (p pair) begin(topic string) {
	p.old.create(topic, 1)
	p.old.write(numbered(topic, 0, 5)...)
	p.migrate("copy "+topic, 0)
}

func (p pair) retentionOvertakesTheCopy() {
	p.begin("short")
	p.old.write(numbered("short", 0, 5)...)
	p.old.deleteBefore("short", 0, 7)
	p.migrate("copy short", 6, "deleted records before they were copied")
	p.migrate("copy short --accept-gaps", 0)
	p.old.write(numbered("short", 0, 5)...)
	p.old.commit("streams", "short", 12)
	p.old.deleteBefore("short", 0, 12)
	p.migrate("copy short", 0)
	p.old.remember(kgo.ReadCommitted(), "short")(p.fresh)
	p.fresh.deleteBefore("short", 0, 14)
	p.migrate("verify short", 6, "lacks records", "short/0: 2, the first at offset 12")
	p.migrate("cancel --yes short", 0)
}

func (p pair) aProducerStaysBehind() {
	p.begin("late")
	p.migrate("switch --yes late", 0)
	p.fresh.write(&kgo.Record{Topic: "late", Value: []byte("new")})
	p.old.write(numbered("late", 0, 2)...)
	p.migrate("verify late", 6, "after the switch", "late/0: 1, the first at offset 5", "late/0: 1, the first at offset 6")
	p.migrate("finish --yes late", 6, "after the switch")
	p.migrate("finish --yes late --accept-gaps", 0, "Accepted gaps")
}

func (p pair) aTopicIsMadeAgain() {
	p.begin("again")
	testkit.Must[kadm.DeleteTopicResponse](p.t)(p.old.DeleteTopic(p.old.ctx(), "again"))
	p.old.create("again", 1)
	p.migrate("copy again", 6, "an earlier one")
	p.migrate("finish --yes --force again --from-registry "+p.old.registry+" --from kafka://"+freeAddr(p.t), 0, "1 topic")
	p.fresh.write(numbered("again", 0, 1)...)
}
