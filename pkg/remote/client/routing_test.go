package client

import (
	"encoding/base64"
	"testing"
)

// The numbers are those of Utils.murmur2 in Kafka's Java client, without the sign bit.
func TestKeysOfKafkaTopicsHashAsInKafka(t *testing.T) {
	p := &Producer{kafkaTopic: true}
	for key, want := range map[string]int32{
		"": 275646681, "a": 584102524, "bo": 140560636, "ann": 2022801074, "four": 299630654, "fifth": 1382501646,
		"customer-1234567": 1476870023, "Zoë 日本": 427557605, "\xff\x00\xfe": 1844701160,
	} {
		for _, k := range []routingKey{{&key, false}, {new(base64.StdEncoding.EncodeToString([]byte(key))), true}} {
			if got := p.hash(k); got != want {
				t.Errorf("the hash of %q is %d, want %d", *k.text, got, want)
			}
		}
	}
}

func TestAChosenHashAlsoCountsOnKafkaTopics(t *testing.T) {
	p := &Producer{kafkaTopic: true, opts: ProducerOptions{Hash: JavaStringHash}}
	if got := p.hash(routingKey{text: new("ann")}) % 6; got != 5 {
		t.Errorf("ann goes to %d", got)
	}
}
