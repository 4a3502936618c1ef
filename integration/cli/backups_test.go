package cli

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"geminga/integration/internal/harness"
	"geminga/integration/internal/testkit"
)

// startWithStore starts a standalone whose object store is a directory.
func startWithStore(t *testing.T, objects string, sets ...string) broker {
	b := broker{kafka: testkit.Must[string](t)(harness.FreeAddr())}
	sets = append(sets, "kafkaListeners=PLAINTEXT://"+b.kafka, "objectStores=local=file://"+objects)
	b.proc, b.url = testkit.StartStandalone(t, append(sets, usualRetention...)...)
	b.user = newUser(t, "GEMINGA_URL=http://"+b.proc.HTTP)
	return b
}

type backup struct {
	ID              string
	Bytes, NewBytes int64
}

type backupList struct {
	Cluster string
	Backups []backup
}

// ledgerObjects returns the files of a store that have messages.
func ledgerObjects(t *testing.T, objects string) (paths []string) {
	testkit.AllSucceed(t, filepath.WalkDir(objects, func(path string, e fs.DirEntry, err error) error {
		if err == nil && !e.IsDir() && strings.HasPrefix(path, filepath.Join(objects, "ledgers")) {
			paths = append(paths, path)
		}
		return err
	}))
	return paths
}

func flipLastBit(t *testing.T, path string) {
	content := testkit.Must[[]byte](t)(os.ReadFile(path))
	content[len(content)-1] ^= 1
	testkit.AllSucceed(t, os.WriteFile(path, content, 0o600))
}

func TestABackupRestoresEverythingOrAPart(t *testing.T) {
	t.Parallel()
	objects := t.TempDir()
	source := startWithStore(t, objects)
	source.ok("subscriptions", "create", "orders", "billing")
	source.ok("policies", "set", "orders", "max-producers", "5")
	source.run(0, numbers(1, 10), "produce", "orders")
	source.prints(numbers(1, 3), "consume", "orders", "billing", "--count", "3")
	source.ok("topics", "create", "clicks", "--kafka", "--partitions", "2", "--config", "retention.ms=-1")
	kafka := source.kafkaClient(byHand())
	fill(t, kafka, "clicks")
	var offsets kadm.Offsets
	offsets.AddOffset("clicks", 0, 4, -1)
	offsets.AddOffset("clicks", 1, 7, -1)
	testkit.AllSucceed(t, kadm.NewClient(kafka).CommitAllOffsets(t.Context(), "readers", offsets))
	id := decoded[backup](source.user, "backup").ID
	source.ok("produce", "orders", "after the backup")

	t.Log("a topic under another name")
	source.fails(6, "with --as, skip existing topics with --skip-existing", "restore", id, "--topic", "clicks")
	source.shows("Restored 2 partitions with …\nnote: New records … maxOffsetsPerTrigger …\n"+
		"note: The Kafka group readers has its offsets in 2 partitions again.",
		"restore", id, "--topic", "clicks", "--as", "copy")
	if got := committed(t, kafka, "readers", "copy"); got != "0:4 1:7" {
		t.Errorf("the offsets in the copy are %s", got)
	}
	source.prints("8\n9\n18\n19\n", "tail", "copy", "--offset", "8")
	source.ok("groups", "reset", "readers", "--topic", "copy", "--to", "9", "--yes")
	source.ok("restore", id, "--topic", "clicks", "--as", "copy")
	if got := committed(t, kafka, "readers", "copy"); got != "0:9 1:9" {
		t.Errorf("the same restore again has moved the offsets to %s", got)
	}

	t.Log("a deleted topic, whose objects a prune must leave")
	source.ok("topics", "delete", "orders", "--yes")
	source.ok("backup", "prune")
	source.ok("restore", id, "--namespace", "public/default", "--skip-existing")
	source.prints(numbers(4, 10), "consume", "orders", "billing", "--drain")

	t.Log("everything, in another cluster")
	source.fails(6, "needs an empty cluster", "restore", id)
	restored := startWithStore(t, objects)
	restored.fails(3, "another cluster", "backup", "verify")
	restored.shows("Restored 3 partitions with …\nnote: New records …\nnote: If the cluster that took this backup is gone …", "restore", id)
	restored.fails(2, "only the cluster that has taken", "backup", "delete", id, "--yes")
	if got := committed(t, restored.kafkaClient(), "readers", "clicks"); got != "0:4 1:7" {
		t.Errorf("the restored offsets are %s", got)
	}
	restored.shows("POLICY FROM VALUE\nmax-producers topic 5", "policies", "list", "orders", "max-producers")

	t.Log("the source keeps what the other holds, until it releases that")
	holder := decoded[backupList](restored.user, "backup", "list").Cluster
	testkit.WantLine(t, source.ok("backup", "list"), "The cluster "+holder+" was restored or cloned from")
	source.ok("topics", "delete", "orders", "clicks", "copy", "--force", "--yes")
	source.ok("backup", "delete", id, "--yes")
	restored.ok("produce", "orders", "11")
	restored.prints(numbers(4, 11), "consume", "orders", "billing", "--drain")
	restored.prints("8\n9\n18\n19\n", "tail", "clicks", "--offset", "8")
	source.fails(6, "still running", "backup", "release", holder, "--yes")
	restored.proc.Kill()
	source.fails(2, "add --yes", "backup", "release", holder)
	source.ok("backup", "release", holder, "--yes")
	source.fails(3, "holds none", "backup", "release", holder, "--yes")
	if left := ledgerObjects(t, objects); len(left) > 0 {
		t.Errorf("nothing needs %q", left)
	}
}

// valuesFrom returns the next n records of a consumer.
func valuesFrom(t *testing.T, c *kgo.Client, n int) (values []string) {
	for ctx := testkit.Deadline(t, time.Minute); len(values) < n; {
		fetches := c.PollFetches(ctx)
		testkit.AllSucceed(t, fetches.Err())
		fetches.EachRecord(func(r *kgo.Record) { values = append(values, string(r.Value)) })
	}
	return values
}

func TestAConsumerThatIsAheadOfTheBackupSkipsNothing(t *testing.T) {
	t.Parallel()
	objects := t.TempDir()
	source := startWithStore(t, objects)
	source.ok("topics", "create", "clicks", "--kafka")
	source.run(0, numbers(1, 4), "produce", "clicks")
	source.ok("groups", "reset", "readers", "--topic", "clicks", "--to", "3", "--yes")
	id := decoded[backup](source.user, "backup").ID
	source.run(0, numbers(5, 7), "produce", "clicks")
	source.ok("topics", "delete", "clicks", "--yes")
	source.ok("restore", id, "--topic", "clicks")
	elsewhere := startWithStore(t, objects)
	elsewhere.ok("restore", id)

	for _, b := range []broker{source, elsewhere} {
		ahead := func(level kgo.IsolationLevel) *kgo.Client {
			return b.kafkaClient(kgo.ConsumeResetOffset(kgo.NoResetOffset()), kgo.FetchIsolationLevel(level),
				kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{"clicks": {0: kgo.NewOffset().At(7)}}))
		}
		consumers := []*kgo.Client{ahead(kgo.ReadCommitted()), ahead(kgo.ReadUncommitted())}
		b.shows("PARTITION FIRST LAST NEXT\n0 0 3 …", "topics", "offsets", "clicks")
		b.run(0, numbers(11, 15), "produce", "clicks")
		for _, c := range append(consumers, ahead(kgo.ReadCommitted()), ahead(kgo.ReadUncommitted())) {
			if got := fmt.Sprint(valuesFrom(t, c, 2)[:2]); got != "[11 12]" {
				t.Errorf("a consumer at offset 7 gets %s", got)
			}
		}
		b.prints(numbers(11, 15), "tail", "clicks", "--offset", "7")
		lag := func() int64 { return decoded[struct{ Lag int64 }](b.user, "groups", "show", "readers").Lag }
		if got := lag(); got != 6 {
			t.Errorf("the group lags by %d", got)
		}
		plan := decoded[struct{ Moves []struct{ Lag int64 } }](b.user, "groups", "reset", "readers", "--shift", "3", "--yes")
		if got := lag(); got != 3 || plan.Moves[0].Lag != 3 {
			t.Errorf("after the shift %+v across the gap, the group lags by %d", plan, got)
		}
	}
}

func TestBackupsAreListedVerifiedAndDeleted(t *testing.T) {
	t.Parallel()
	objects := t.TempDir()
	b := startWithStore(t, objects)
	b.fails(3, "has no backup", "backup", "verify")
	b.ok("subscriptions", "create", "t", "s")
	b.run(0, numbers(1, 1000), "produce", "t")
	first := decoded[backup](b.user, "backup")
	b.ok("produce", "t", "one more")
	time.Sleep(time.Second) // the least that --older-than takes
	second := decoded[backup](b.user, "backup")
	if second.NewBytes == 0 || second.NewBytes > first.NewBytes/10 {
		t.Errorf("after one message the backup %+v is followed by %+v", first, second)
	}
	b.shows(fmt.Sprintf("BACKUP AGE PARTITIONS SIZE NEW CLUSTER\n%s … (this one)\n%s … (this one)", first.ID, second.ID),
		"backup", "list")
	b.shows("The backup "+second.ID+" is whole: 1 partition with …", "backup", "verify")

	for _, c := range []struct {
		code           int
		command, words string
	}{
		{3, "backup verify nope", "backup list"},
		{3, "backup delete nope --yes", "backup list"},
		{3, "restore nope", "backup list"},
		{3, "restore ID --topic nope", "nothing of that name"},
		{2, "backup --store nope", "none of local"},
		{2, "backup delete ID", "add --yes"},
		{2, "backup prune --older-than 1s", "add --yes"},
		{2, "restore ID --as u", "--as needs"},
		{2, "restore ID --skip-existing", "a whole cluster cannot"},
		{2, "restore ID --tenant public --topic t", "--tenant cannot be combined"},
		{2, "restore ID --namespace public/default --as other", "a namespace a namespace"},
		{2, "restore ID --topic t-partition-0", "a whole persistent or scalable topic"},
	} {
		b.fails(c.code, c.words, strings.Fields(strings.Replace(c.command, "ID", first.ID, 1))...)
	}

	b.shows("Deleted 0 backups and 0 objects …", "backup", "prune")
	b.shows("Deleted 1 backup and …", "backup", "prune", "--older-than", "1s", "--yes")
	b.fails(3, "no such backup", "backup", "verify", first.ID)
	b.ok("backup", "verify", second.ID)

	object := ledgerObjects(t, objects)[0]
	flipLastBit(t, object)
	b.fails(1, "wrong checksum", "backup", "verify")
	b.ok("backup", "verify")
	testkit.AllSucceed(t, os.Remove(object))
	b.fails(1, "have been replaced from other copies", "backup", "verify")
	b.ok("topics", "delete", "t", "--yes")
	testkit.AllSucceed(t, os.Remove(object))
	b.fails(1, "objects of persistent://public/default/t are damaged or missing", "backup", "verify")

	b.ok("backup", "delete", second.ID, "--yes")
	if left := ledgerObjects(t, objects); len(left) > 0 {
		t.Errorf("nothing needs %q", left)
	}
}

func TestAKafkaTopicIsReadFromTheStore(t *testing.T) {
	t.Parallel()
	b := startWithStore(t, t.TempDir(), "retentionCheckIntervalInSeconds=1", "brokerClosedTopicsSweepIntervalSeconds=1",
		"s3ManagedLedgerOffloadCredentialId=PLANTED", "s3ManagedLedgerOffloadCredentialSecret=PLANTED")
	b.ok("topics", "create", "events", "--kafka", "--config", "remote.storage.enable=true")
	b.fails(2, "at most retention.ms", "configs", "set", "events", "local.retention.ms=-1")
	b.ok("configs", "set", "events", "retention.ms=-1", "local.retention.ms=1")
	b.run(0, numbers(1, 100), "produce", "events")
	b.ok("topics", "unload", "events") // closes the ledger
	b.awaitShown("…\nStored …: 0 B on the bookies, … in an object store\n…", "topics", "show", "events")
	b.ok("topics", "unload", "events") // empties the cache
	b.prints(numbers(1, 100), "tail", "events", "--offset", "0")

	settings := testkit.MustAdmin(t, b.proc, "GET", "brokers/configuration/runtime", "")
	file := testkit.Must[[]byte](t)(os.ReadFile(b.proc.Log))
	_, log, _ := strings.Cut(string(file), `msg="brokerd starts"`) // before that, the harness has noted the arguments
	shown := settings + log
	if !strings.Contains(settings, `CredentialSecret":"*****"`) || log == "" || strings.Contains(shown, "PLANTED") {
		t.Errorf("the settings and the log are %s", shown)
	}
}

func TestManualOfStores(t *testing.T) {
	t.Parallel()
	b := startWithStore(t, t.TempDir())
	b.follow(slices.Concat(stepsOf(t, "operating/backups.md", 7), stepsOf(t, "operating/tiered-storage.md", 2),
		stepsOf(t, "operating/object-stores.md", 1)))
	b.fails(2, "one of local", "policies", "set", "events", "offload", "store=mine")
}

func testWithoutAStore(t *testing.T, b broker) {
	for _, command := range []string{"backup", "backup list", "backup verify", "backup prune", "restore any", "stores list"} {
		b.fails(1, "set managedLedgerOffloadDriver or objectStores", strings.Fields(command)...)
	}
	b.fails(2, "no object store", "topics", "create", "tiered", "--config", "remote.storage.enable=true")
}
