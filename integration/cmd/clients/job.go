package main

import (
	"context"
	"errors"
	"fmt"
	"net/http/httptest"
	"os"
	"path/filepath"

	"geminga/integration/internal/harness"
)

// outside is the server that -url names.
const outside = "outside"

// httpURL is that of the first broker that a job starts.
const httpURL = "http://localhost:8080"

// job is the run of one client against one server.
type job struct {
	opts   *options
	client client
	server string // standalone, cluster or outside
}

func (j job) String() string { return j.client.String() + " on " + j.server }

// dir keeps the logs of the job's latest run.
func (j job) dir() string { return filepath.Join(j.opts.work, "runs", j.client.String(), j.server) }

func (j job) log() string { return filepath.Join(j.dir(), "client.log") }

// run starts the servers and runs the client in the network of this process. The client's output goes to j.log.
func (j job) run(ctx context.Context) error {
	if j.server == outside {
		return j.test(ctx, "PULSAR_URL="+j.opts.url, "PULSAR_HTTP_URL="+j.opts.httpURL, "KAFKA_BROKERS="+j.opts.kafkaBrokers)
	}
	folder := filepath.Join(j.opts.dir, j.client.language)
	err := j.round(ctx, j.dir(), filepath.Join(folder, "settings"), nil)
	if _, missing := os.Stat(filepath.Join(folder, "secure-settings")); missing != nil || j.opts.fast && j.server == "cluster" {
		return err
	}
	dir := filepath.Join(j.dir(), "secure")
	creds, secureErr := harness.NewCredentials(filepath.Join(dir, "credentials"))
	if secureErr == nil {
		secureErr = j.round(ctx, dir, filepath.Join(folder, "secure-settings"), creds)
	}
	return errors.Join(err, secureErr)
}

// round runs the client against new servers, which authenticate and authorize unless creds is nil.
func (j job) round(ctx context.Context, dir, settingsFile string, creds *harness.Credentials) error {
	settings, err := readOptionalLines(settingsFile)
	if err != nil {
		return err
	}
	mixed := j.client.speaksKafka() && creds == nil
	if mixed {
		settings = append(settings, "transactionCoordinatorEnabled=true")
	}
	o := harness.Options{Bin: j.opts.bin, Dir: dir, BrokerSets: settings, KafkaPorts: j.client.speaksKafka()}
	servers, err := harness.StartWithCredentials(ctx, j.server, o, creds)
	if err != nil {
		return fmt.Errorf("%s: %w", j, err)
	}
	kill := httptest.NewServer(newKillHandler(ctx, servers))
	env := []string{"PULSAR_URL=" + servers.ServiceURL(), "PULSAR_HTTP_URL=" + httpURL}
	if creds == nil {
		env = append(env, "KILL_URL="+kill.URL+"/kill")
	} else {
		env = append(env, "PULSAR_CREDENTIALS="+creds.Certs)
	}
	if o.KafkaPorts {
		env = append(env, "KAFKA_BROKERS="+servers.KafkaBrokers("PLAINTEXT"),
			"KAFKA_SSL_BROKERS="+servers.KafkaBrokers("SSL"), "KAFKA_SASL_SSL_BROKERS="+servers.KafkaBrokers("SASL_SSL"),
			"KAFKA_SASL_PLAINTEXT_BROKERS="+servers.KafkaBrokers("SASL_PLAINTEXT"))
	}
	var topics []string
	if mixed {
		topics, err = makeMixedTopics(ctx, servers, httpURL)
	}
	if err == nil {
		err = j.test(ctx, append(env, topics...)...)
	}
	kill.Close()
	servers.Kill()
	for _, p := range servers.All() {
		if fault := p.Fault(); fault != "" {
			err = errors.Join(err, fmt.Errorf("%s: %s crashed: %s", j, p.Name, fault))
		}
		err = errors.Join(err, os.RemoveAll(filepath.Join(dir, p.Name))) // its data; the log stays
	}
	return err
}

func (j job) test(ctx context.Context, env ...string) error {
	tmp := filepath.Join(j.dir(), "tmp")
	if err := os.MkdirAll(tmp, 0o755); err != nil {
		return err
	}
	log, err := os.OpenFile(j.log(), os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o644)
	if err != nil {
		return err
	}
	defer log.Close()
	ctx, cancel := context.WithTimeoutCause(ctx, j.opts.timeout, fmt.Errorf("not finished after %v", j.opts.timeout))
	defer cancel()
	if err := j.opts.call(ctx, j.client, "test", append(env, "TMPDIR="+tmp), log); err != nil {
		return fmt.Errorf("%s: %w", j, err)
	}
	return nil
}
