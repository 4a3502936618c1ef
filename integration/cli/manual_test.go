package cli

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"geminga/integration/internal/harness"
	"geminga/integration/internal/testkit"
)

// step is a command of the manual with what it prints.
type step struct{ section, command, output string }

func manual(t *testing.T) []step { return stepsOf(t, "guides/cli.md", 30) }

func stepsOf(t *testing.T, path string, atLeast int) (steps []step) {
	page := testkit.Must[[]byte](t)(os.ReadFile("../../docs/" + path))
	for section := range strings.SplitSeq(string(page), "\n## ") {
		title, _, _ := strings.Cut(section, "\n")
		for _, block := range regexp.MustCompile("(?s)```console(\n.*?)```").FindAllStringSubmatch(section, -1) {
			for _, text := range strings.Split(block[1], "\n$ ")[1:] {
				command, output, _ := strings.Cut(text, "\n")
				steps = append(steps, step{title, command, output})
			}
		}
	}
	if len(steps) < atLeast {
		t.Fatalf("%s has only %d commands", path, len(steps))
	}
	return steps
}

// follow types the steps into one shell. A step must fail if and only if the page shows an error, and does not echo its code.
func (u user) follow(steps []step) {
	var script strings.Builder
	for _, s := range steps {
		fmt.Fprintf(&script, "%s\necho \"<<$?>>\"\n", s.command)
	}
	out, err := u.program("bash", "-c", script.String()).CombinedOutput()
	results := regexp.MustCompile(`(?s)(.*?)<<(\d+)>>\n`).FindAllStringSubmatch(string(out), -1)
	if err != nil || len(results) != len(steps) {
		u.t.Fatalf("%v\n%s", err, out)
	}
	for i, s := range steps {
		failure := strings.Contains(s.output, "geminga: ") && !strings.HasSuffix(s.command, "echo $?")
		if output, code := results[i][1], results[i][2]; !matches(s.output, output) || failure != (code != "0") {
			u.t.Errorf("$ %s\nended with %s and printed\n%s\nand the manual says\n%s", s.command, code, output, s.output)
		}
	}
}

func TestManualOnAStandalone(t *testing.T) {
	t.Parallel()
	p, _ := testkit.StartStandalone(t, anyKafkaPort, "defaultRetentionTimeInMinutes=10080") // as make run does
	newUser(t, "GEMINGA_URL=http://"+p.HTTP).follow(slices.DeleteFunc(manual(t), func(s step) bool {
		return s.section == "Other clusters" || s.section == "Permissions"
	}))
}

// Only the addresses differ from the page, and its context is made first.
func TestSecuredCluster(t *testing.T) {
	t.Parallel()
	sets := append([]string{anyKafkaPort}, usualRetention...)
	c := testkit.StartCluster(t, harness.Options{Bookies: 3, Brokers: 2, Secure: true, BrokerSets: sets})
	u := newUser(t, "PULSAR_CLIENT_CONF=missing") // so that without its context no command reaches a broker on the usual port
	testkit.AllSucceed(t, os.MkdirAll(filepath.Join(u.dir, "data/cluster"), 0o700),
		os.Symlink(c.Secret(""), filepath.Join(u.dir, "data/cluster/secrets")))
	testkit.AwaitTrue(t, "both brokers are listed", func() bool {
		out, _ := u.command("cluster", "status", "--url", "https://"+c.Brokers[0].HTTP, "--ca-file", c.Secret("clients/ca.pem"),
			"--token-file", c.Secret("clients/admin.token")).Output()
		return strings.Count(string(out), " ready ") == 2 && strings.Contains(string(out), "healthy")
	})

	t.Run("the manual", func(t *testing.T) {
		var first, rest []step
		for _, s := range manual(t) {
			s.command = strings.NewReplacer("127.0.0.4:8443", c.Brokers[0].HTTP, "127.0.0.5:8443", c.Brokers[1].HTTP).Replace(s.command)
			if s.section == "Other clusters" {
				first = append(first, s)
			} else {
				rest = append(rest, s)
			}
		}
		u.in(t).follow(append(first, rest...))
	})
	t.Run("refusals say what to do", func(t *testing.T) {
		u, url, ca := u.in(t), "https://"+c.Brokers[0].HTTP, c.Secret("clients/ca.pem")
		u.fails(5, "--ca-file", "topics", "list", "--url", url)
		u.fails(4, "No credentials were sent", "topics", "list", "--url", url, "--ca-file", ca) // not those of the current context
		u.fails(4, "No credentials were sent", "produce", "t", "m", "--service-url", c.ServiceURL(), "--ca-file", ca)
		u.fails(2, "https://", "topics", "list", "--url", "http://"+c.Brokers[0].HTTP)
	})
	t.Run("Pulsar's client.conf", func(t *testing.T) {
		conf := fmt.Sprintf("\uFEFF# Pulsar\r\nwebServiceUrl = "+
			"https://%s/\r\nbrokerServiceUrl=%s/\r\nauthPlugin=org.apache.pulsar.client.impl.auth.AuthenticationToken\r\n"+
			"authParams=file://%s\r\ntlsEnableHostnameVerification=false\r\ntlsTrustCertsFilePath=%s", c.Brokers[1].HTTP, c.ServiceURL(),
			c.Secret("clients/admin.token"), c.Secret("clients/ca.pem"))
		other := newUser(t, "PULSAR_CLIENT_CONF=client.conf")
		testkit.AllSucceed(t, os.WriteFile(filepath.Join(other.dir, "client.conf"), []byte(conf), 0o600))
		other.ok("produce", "conf", "m")
		other.prints("m\n", "tail", "conf")
	})
	t.Run("dead letters", func(t *testing.T) { testDeadLettersBetweenBrokers(t, u.in(t), c) })
	t.Run("groups from any broker", func(t *testing.T) { testGroupsFromAnyBroker(t, u.in(t), c) })
	t.Run("commands outlive their broker", func(t *testing.T) { outliveTheOwner(t, u.in(t), c) })
	t.Run("groups outlive their broker", func(t *testing.T) {
		u.in(t).awaitShown("Group a/b\n…\nLag 11\n…", "groups", "show", "a/b")
		u.in(t).ok("groups", "delete", "a/b", "--yes")
	})
}

// The context has no service URL, so the commands know only the owner that the admin REST has told them.
func outliveTheOwner(t *testing.T, u user, c *harness.Cluster) {
	u.ok("subscriptions", "create", "moving", "s")
	producer, consumer, tail := u.start("produce", "moving"), u.start("consume", "moving", "s"), u.start("tail",
		"moving", "--follow")
	io.WriteString(producer.input, "before\n")
	consumer.out.await(t, "before\n")
	tail.out.await(t, "before\n")

	owner := decoded[struct{ Topic struct{ Brokers []string } }](u, "topics", "show", "moving").Topic.Brokers[0]
	_, port, _ := strings.Cut(owner, ":")
	i := slices.IndexFunc(c.Brokers, func(p *harness.Proc) bool { return strings.HasSuffix(p.HTTP, ":"+port) })
	if *testkit.Full { // the others take some seconds to notice a kill
		c.Brokers[i].Kill()
	} else {
		testkit.AllSucceed(t, c.Brokers[i].Term(time.Minute))
	}
	io.WriteString(producer.input, "after\n")
	producer.input.Close()
	producer.ends(t, 0)
	for _, r := range []*running{consumer, tail} {
		r.out.await(t, "after\n")
		r.Process.Signal(os.Interrupt)
		r.ends(t, 130)
	}
	if got := tail.out.String(); got != "before\nafter\n" {
		t.Errorf("tail printed %q", got)
	}

	if *testkit.Full {
		c.Bookies[2].Kill()
		testkit.AwaitTrue(t, "cluster status ends with 7", func() bool {
			cmd := u.command("cluster", "status")
			out, _ := cmd.Output()
			return cmd.ProcessState.ExitCode() == 7 && strings.Contains(string(out), "Problem: bookie bookie-3 is silent")
		})
	}
}
