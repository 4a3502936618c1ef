package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"

	"github.com/apache/pulsar-client-go/pulsar"
	"github.com/apache/pulsar-client-go/pulsar/log"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"geminga/integration/internal/harness"
)

// The topics that every client of Kafka's reads in its checks of "two-protocols". A real Kafka has nothing like their logs. Each
// has one partition and three replicas, which is more than there are brokers.
const (
	// markersTopic has the values a, b, c and d from Pulsar's producer. Two markers of transactions follow b, and one follows d.
	markersTopic = "pulsar-markers"
	// compactedTopic has the value 2. A compaction has removed the record before it and the marker of their transaction.
	compactedTopic = "compacted-end"
)

// makeMixedTopics returns the variables that name them.
func makeMixedTopics(ctx context.Context, servers *harness.Cluster, httpURL string) ([]string, error) {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	client, err := kgo.NewClient(kgo.SeedBrokers(strings.Split(servers.KafkaBrokers("PLAINTEXT"), ",")...),
		kgo.TransactionalID(compactedTopic))
	if err != nil {
		return nil, err
	}
	defer client.Close()
	for topic, cleanup := range map[string]string{markersTopic: "delete", compactedTopic: "compact"} {
		if _, err := kadm.NewClient(client).CreateTopic(ctx, 1, 3, map[string]*string{"cleanup.policy": &cleanup}, topic); err != nil {
			return nil, fmt.Errorf("create %s: %w", topic, err)
		}
	}
	err = errors.Join(writeMarkers(ctx, servers.ServiceURL()), writeAndCompact(ctx, client, httpURL))
	return []string{"MARKERS_TOPIC=" + markersTopic, "COMPACTED_TOPIC=" + compactedTopic}, err
}

func writeMarkers(ctx context.Context, url string) error {
	client, err := pulsar.NewClient(pulsar.ClientOptions{URL: url, EnableTransaction: true, Logger: log.DefaultNopLogger()})
	if err != nil {
		return err
	}
	defer client.Close()
	producer, err := client.CreateProducer(pulsar.ProducerOptions{Topic: markersTopic})
	if err != nil {
		return err
	}
	err = sendInTransactions(ctx, client, producer, "a", "b")
	if err != nil {
		return err
	}
	if _, err := producer.Send(ctx, &pulsar.ProducerMessage{Payload: []byte("c")}); err != nil {
		return err
	}
	return sendInTransactions(ctx, client, producer, "d")
}

// sendInTransactions sends each value in a transaction of its own, and then commits them all.
func sendInTransactions(ctx context.Context, client pulsar.Client, producer pulsar.Producer, values ...string) error {
	var open []pulsar.Transaction
	for _, value := range values {
		txn, err := client.NewTransaction(time.Minute)
		if err != nil {
			return err
		}
		if _, err := producer.Send(ctx, &pulsar.ProducerMessage{Payload: []byte(value), Transaction: txn}); err != nil {
			return err
		}
		open = append(open, txn)
	}
	for _, txn := range open {
		if err := txn.Commit(ctx); err != nil {
			return err
		}
	}
	return nil
}

func writeAndCompact(ctx context.Context, client *kgo.Client, httpURL string) error {
	if err := client.BeginTransaction(); err != nil {
		return err
	}
	for _, value := range []string{"1", "2"} {
		if err := client.ProduceSync(ctx, &kgo.Record{
			Topic: compactedTopic, Key: []byte("k"), Value: []byte(value),
		}).FirstErr(); err != nil {
			return err
		}
	}
	if err := client.EndTransaction(ctx, kgo.TryCommit); err != nil {
		return err
	}
	partition := httpURL + "/admin/v2/persistent/public/default/" + compactedTopic + "-partition-0"
	if err := awaitAnswer(ctx, partition+"/internalStats", `"entriesAddedCounter":3`); err != nil {
		return err
	}
	if _, err := ask(ctx, http.MethodPut, partition+"/compaction"); err != nil {
		return err
	}
	return awaitAnswer(ctx, partition+"/compaction", "SUCCESS")
}

func awaitAnswer(ctx context.Context, url, text string) error {
	ticker := time.NewTicker(20 * time.Millisecond)
	defer ticker.Stop()
	for {
		answer, err := ask(ctx, http.MethodGet, url)
		if err != nil || strings.Contains(answer, text) {
			return err
		}
		<-ticker.C
	}
}

func ask(ctx context.Context, method, url string) (string, error) {
	req, err := http.NewRequestWithContext(ctx, method, url, nil)
	if err != nil {
		return "", err
	}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return "", err
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if resp.StatusCode >= http.StatusBadRequest {
		return "", fmt.Errorf("%s %s: %s: %s", method, url, resp.Status, body)
	}
	return string(body), err
}
