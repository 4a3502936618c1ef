package cli

import (
	"bufio"
	"fmt"
	"io"
	"os"
	"strings"
	"syscall"
	"testing"

	"github.com/apache/pulsar-client-go/pulsar"

	"geminga/integration/internal/testkit"
)

func testRecursiveDeleteMeetsClients(t *testing.T, b broker) {
	const n = 150 // deleting them takes longer than a client waits to reconnect
	b.ok("tenants", "create", "busy")
	b.ok("namespaces", "create", "busy/ns")
	create := []string{"topics", "create", "-n", "busy/ns"}
	for i := range n {
		create = append(create, fmt.Sprintf("t%03d", i))
	}
	b.ok(create...)
	c := testkit.NewClient(t, b.url)
	testkit.Must[pulsar.Producer](t)(c.CreateProducer(pulsar.ProducerOptions{Topic: "persistent://busy/ns/t010"}))
	b.fails(6, "nothing is deleted: busy/ns/t010 has clients", "namespaces", "delete", "busy/ns", "--recursive", "--yes")
	if left := len(testkit.AdminList(t, b.proc, "persistent/busy/ns")); left != n {
		t.Fatalf("%d topics are left", left)
	}
	b.prints("Deleted the namespace busy/ns and 150 topics.\n", "namespaces", "delete", "busy/ns", "--recursive", "--force", "--yes")
}

// The signals come while consume waits for its reader.
func testSignalsRepeatNothing(t *testing.T, b broker) {
	for name, signals := range map[string][]os.Signal{"twice": {os.Interrupt, syscall.SIGTERM}, "hangup": {syscall.SIGHUP}} {
		var want strings.Builder
		for i := range 2000 {
			fmt.Fprintf(&want, "%0199d\n", i)
		}
		b.ok("subscriptions", "create", name, "s")
		b.run(0, want.String(), "produce", name)
		consumer := b.command("consume", name, "s")
		out := bufio.NewReader(testkit.Must[io.ReadCloser](t)(consumer.StdoutPipe()))
		testkit.AllSucceed(t, consumer.Start())
		testkit.Must[[]byte](t)(out.Peek(1))
		for _, s := range signals {
			testkit.AllSucceed(t, consumer.Process.Signal(s))
		}
		first := string(testkit.Must[[]byte](t)(io.ReadAll(out)))
		_ = consumer.Wait()
		if consumer.ProcessState.ExitCode() != 130 {
			t.Errorf("%s: %v", name, consumer.ProcessState)
		}
		if rest := b.ok("consume", name, "s", "--drain"); first+rest != want.String() {
			t.Errorf("%s: %d and %d bytes of %d", name, len(first), len(rest), want.Len())
		}
	}
}

func testIndentedJSONIsOneLine(t *testing.T, b broker) {
	schema := pulsar.NewJSONSchema(`{"type":"record","name":"R","fields":[{"name":"text","type":"string"}]}`, nil)
	producer := testkit.Must[pulsar.Producer](t)(
		testkit.NewClient(t, b.url).CreateProducer(pulsar.ProducerOptions{Topic: "indented", Schema: schema}))
	const indented = "{\n \"text\": \"a b\\n\"\n}"
	testkit.Must[pulsar.MessageID](t)(producer.Send(t.Context(), &pulsar.ProducerMessage{Payload: []byte(indented)}))
	b.prints(`{"text":"a b\n"}`+"\n", "tail", "indented")
	b.prints(indented+"\n", "tail", "indented", "--raw")
}
