package main

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// verdict is the outcome of a check; a greater one is worse.
type verdict int

const (
	pass verdict = iota
	skip
	fail
)

var verdictNames = []string{pass: "PASS", skip: "SKIP", fail: "FAIL"}

const (
	ownSuite = "suite" // the client's own tests
	wholeRun = "run"   // failures that belong to no feature
)

// featureNames are the rows of the table.
var featureNames = []string{
	"produce-consume", "batches", "chunks", "compression", "encryption",
	"schema-primitive", "schema-avro", "schema-json", "schema-protobuf", "schema-key-value",
	"schema-evolution", "schema-auto", "schema-per-message", "schema-admin",
	"shared-failover", "key-shared", "negative-ack", "grouped-ack", "dead-letter", "retry-letter", "delayed",
	"reader", "table-view", "compaction", "multi-topic", "pattern", "seek", "interceptors", "exclusive-producer", "deduplication",
	"partitions-update", "consumer-stats", "terminate", "http-lookup", "reconnect", "transactions", "scalable-topics",
	"idempotence", "groups", "cooperative-groups", "static-members", "consumer-protocol", "topic-admin", "group-admin", "configs",
	"share-groups", "two-protocols",
	"tls", "authentication", "authorization", "sasl-plain", "sasl-scram", "sasl-oauthbearer", "acls", "quotas",
	"kafka-topics", "kafka-configs", "kafka-consumer-groups", "kafka-transactions", "console-tools", "streams",
	"connect", "mirror-maker", "kafka-share-groups",
	"pulsar-admin", "pulsar-client", "proxy", "websocket-proxy",
	ownSuite, wholeRun,
}

// check is one line "VERDICT feature/name: reason" of a client's output.
type check struct {
	verdict               verdict
	feature, name, reason string
}

type checks []check

// judge returns the checks in a client's output. It adds a failed one if the run ended with an error or checked nothing.
func judge(output string, runErr error) (found checks) {
	// A name may contain colons, as those of Rust's tests do; a colon and a space end it.
	checkLine := regexp.MustCompile(`(?m)^(PASS|SKIP|FAIL) ([^/\s:]+)/?(.*?)(?:: (.*))?$`)
	for _, m := range checkLine.FindAllStringSubmatch(output, -1) {
		c := check{verdict(slices.Index(verdictNames, m[1])), m[2], m[3], m[4]}
		switch {
		case !slices.Contains(featureNames, c.feature):
			c = check{fail, wholeRun, "output", "unknown feature: " + m[0]}
		case c.verdict == skip && c.reason == "":
			c = check{fail, wholeRun, "output", "skipped without a reason: " + m[0]}
		}
		found = append(found, c)
	}
	switch {
	case runErr != nil:
		found = append(found, check{fail, wholeRun, "exit", runErr.Error()})
	case len(found.with(skip)) == len(found):
		found = append(found, check{fail, wholeRun, "output", "the client ran no check"})
	}
	return found
}

func (cs checks) with(v verdict) checks {
	return slices.DeleteFunc(slices.Clone(cs), func(c check) bool { return c.verdict != v })
}

func (cs checks) summary() string {
	return fmt.Sprintf("%d passed, %d failed, %d skipped", len(cs.with(pass)), len(cs.with(fail)), len(cs.with(skip)))
}

// names lists a few checks by name, and counts more.
func (cs checks) names() string {
	if len(cs) > 3 {
		return fmt.Sprintf("%d cases", len(cs))
	}
	var names []string
	for _, c := range cs {
		names = append(names, "`"+c.name+"`")
	}
	return strings.Join(names, ", ")
}
