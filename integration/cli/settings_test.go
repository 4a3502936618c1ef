package cli

import (
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"geminga/integration/internal/harness"
	"geminga/integration/internal/testkit"
)

func TestSettingsAreReloadedAndCompared(t *testing.T) {
	t.Parallel()
	c := testkit.StartCluster(t, harness.Options{Bookies: 3, Brokers: 1})
	first, file, ctx := c.Brokers[0], filepath.Join(t.TempDir(), "broker.conf"), testkit.Deadline(t, 2*time.Minute)
	write := func(text string) { testkit.AllSucceed(t, os.WriteFile(file, []byte(text), 0o600)) }
	write("ttlDurationDefaultInSeconds=60\n")
	second := testkit.Must[*harness.Proc](t)(c.NewBroker())
	second.Args = append(second.Args, "--conf", file)
	c.Brokers = append(c.Brokers, second)
	testkit.AllSucceed(t, second.Start(), second.WaitReady(ctx))
	testkit.AwaitBrokers(t, c)
	u := newUser(t, "GEMINGA_URL=http://"+first.HTTP)
	reports := func(command ...string) bool {
		out, _ := u.command(command...).Output()
		return strings.Contains(string(out), "must agree on ttlDurationDefaultInSeconds")
	}
	testkit.AwaitTrue(t, "the difference is reported", func() bool { return reports("cluster", "status") && reports("doctor") })

	reload := func(text, logged string) {
		write(text)
		testkit.AllSucceed(t, second.Signal(syscall.SIGHUP), second.WaitLogged(ctx, logged))
	}
	reload("ttlDurationDefaultInSeconds=soon\n", "the settings are not reloaded")
	reload("ttlDurationDefaultInSeconds=0\nkafkaNamespace=other\n", "needRestart=[kafkaNamespace]")
	testkit.AwaitTrue(t, "the brokers agree", func() bool { return u.command("cluster", "status").Run() == nil })
	testkit.AllSucceed(t, c.Bookies[0].Signal(syscall.SIGHUP), c.Bookies[0].WaitLogged(ctx, "ignores SIGHUP"))

	// A broker that hangs is passed over, and a change is audited whatever the level of the log is.
	u.ok("settings", "set", "logLevel", "error")
	testkit.AllSucceed(t, second.Signal(syscall.SIGSTOP))
	u.ok("settings", "set", "maxProducersPerTopic", "7", "--url", "http://"+second.HTTP+",http://"+first.HTTP)
	testkit.AllSucceed(t, second.Signal(syscall.SIGCONT), first.WaitLogged(ctx, "old=0 new=7 outcome=done"))
	u.fails(2, "read only when a broker starts", "settings", "set", "kafkaNamespace", "other")
}
