//go:build synctests

package simulation

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"geminga/pkg/messaging/naming"
	"geminga/pkg/remote/adminclient"
	"geminga/pkg/remote/client"
	"geminga/pkg/testkit/simnet"
)

// dialTimeout is the default of franz-go and of Pulsar's clients.
const dialTimeout = 10 * time.Second

func dialerOf(p *simnet.Process) func(ctx context.Context, _, address string) (net.Conn, error) {
	return func(ctx context.Context, _, address string) (net.Conn, error) {
		ctx, cancel := context.WithTimeout(ctx, dialTimeout)
		defer cancel()
		return dialBroker(ctx, p, address)
	}
}

func transportOf(p *simnet.Process) *http.Transport {
	plain := func(ctx context.Context, _, address string) (net.Conn, error) {
		ctx, cancel := context.WithTimeout(ctx, dialTimeout)
		defer cancel()
		return p.Dial(ctx, address)
	}
	return &http.Transport{DialContext: plain, DialTLSContext: dialerOf(p), DisableKeepAlives: true}
}

// application is a process in a zone, with the role that it has.
type application struct {
	*actor
	*simnet.Process
	zone *zone
	role string
	logs bool // its clients write to the log of the run
}

// newApplication returns one of the superuser.
func (a *actor) newApplication(z *zone) *application {
	return &application{actor: a, Process: z.clients.Start(), zone: z, role: superuser}
}

// shuffledBrokers lets a client begin with any broker.
func (a *actor) shuffledBrokers() []*daemon {
	all := a.brokers()
	a.random.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
	return all
}

func (app *application) log() io.Writer {
	return writerFunc(func(line []byte) (int, error) {
		app.history.add(event{who: app.name, text: strings.TrimSpace(string(line))}, false)
		return len(line), nil
	})
}

// kafka returns a client with franz-go's defaults.
func (app *application) kafka(options ...kgo.Opt) *kgo.Client {
	options = append(options, kgo.SeedBrokers(addresses(app.shuffledBrokers(), kafkaPort)...), kgo.Dialer(dialerOf(app.Process)),
		kgo.SASL(plain.Auth{User: app.role, Pass: "token:" + app.token(app.role)}.AsMechanism()))
	switch {
	case *verboseFlag:
		options = append(options, kgo.WithLogger(kgo.BasicLogger(app.log(), kgo.LogLevelDebug, nil)))
	case app.logs:
		options = append(options, kgo.WithLogger(kgo.BasicLogger(app.log(), kgo.LogLevelInfo, nil)))
	}
	return sure(kgo.NewClient(options...))
}

// pulsar returns a client with the default timeouts, which are those of Pulsar's clients.
func (app *application) pulsar() *client.Client {
	dial := dialerOf(app.Process)
	o := client.Options{
		URL: pulsarScheme() + strings.Join(addresses(app.shuffledBrokers(), pulsarPort), ","), Credentials: client.Token(app.token(app.role)),
		Dial: func(ctx context.Context, address string) (net.Conn, error) { return dial(ctx, "tcp", address) },
	}
	if *verboseFlag || app.logs {
		o.Logger = slog.New(slog.NewTextHandler(app.log(), &slog.HandlerOptions{Level: slog.LevelDebug}))
	}
	return sure(client.New(o))
}

// exit ends an application: often with the client's own Close, and sometimes by a kill.
func (app *application) exit(closeClient func()) {
	if app.oneIn(4) {
		app.note("the application is killed")
		app.Kill()
		go closeClient()
		return
	}
	closeClient()
	app.Kill()
}

// rest returns a client of the admin API that asks one broker, and follows its redirects.
func (c *cluster) rest(broker *daemon, role string) *adminclient.Client {
	return adminclient.New(adminclient.Options{
		URLs: []string{broker.webURL()}, Transport: transportOf(c.office.Start()), Timeout: 40 * time.Second,
		Authorization: func() (string, error) { return "Bearer " + c.token(role), nil },
	})
}

// administer repeats a call at any broker until it succeeds or is refused with one of the statuses that the caller takes. Any other
// refusal, except for those that ask to try again, fails the run. It reports whether an attempt has had an unknown outcome.
func (a *actor) administer(call func(context.Context, *adminclient.Client) error, taken ...int) (repeated bool) {
	return a.retry(func(ctx context.Context) error {
		broker := pick(a, a.brokers()...)
		err := call(ctx, a.rest(broker, superuser))
		switch status := adminclient.StatusOf(err); {
		case err == nil || slices.Contains(taken, status):
			return nil
		case status >= 400 && status < 500 && status != http.StatusTooManyRequests && status != http.StatusConflict:
			a.Fatalf("%s refuses with %d: %v", broker.name, status, err)
		}
		return fmt.Errorf("%s: %w", broker.name, err)
	})
}

// request is administer for a route that the client has no method for.
func (a *actor) request(method, path string, body any, taken ...int) (repeated bool) {
	return a.administer(func(ctx context.Context, c *adminclient.Client) error { return c.Do(ctx, method, path, body, nil) }, taken...)
}

// administerOnce is administer for a call that must not take effect later, after other steps.
func (a *actor) administerOnce(call func(context.Context, *adminclient.Client) error, taken ...int) {
	if a.administer(call, taken...) {
		a.awaitQuiet()
	}
}

func (a *actor) requestOnce(method, path string, body any, taken ...int) {
	a.administerOnce(func(ctx context.Context, c *adminclient.Client) error { return c.Do(ctx, method, path, body, nil) }, taken...)
}

// createNamespace also creates its tenant.
func (a *actor) createNamespace(ns naming.NamespaceName) {
	defer a.begin("create the namespace %s", ns)()
	a.administer(func(ctx context.Context, c *adminclient.Client) error {
		return c.CreateTenant(ctx, ns.Tenant, adminclient.Tenant{AllowedClusters: []string{clusterName}})
	}, http.StatusConflict)
	a.administer(func(ctx context.Context, c *adminclient.Client) error { return c.CreateNamespace(ctx, ns, 0) }, http.StatusConflict)
}

// kafkaName returns what Kafka's clients call a topic.
func kafkaName(t naming.TopicName) string {
	return strings.TrimPrefix(strings.TrimPrefix(t.String(), "persistent://"), "public/default/")
}
