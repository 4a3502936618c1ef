package brokerconf

import (
	"fmt"
	"strings"
	"testing"
)

func TestKafkaListenersAndNamespace(t *testing.T) {
	for sets, want := range map[string]string{
		"":                                   "public/default []",
		"kafkaTenant=shop kafkaNamespace=eu": "shop/eu []",
		"kafkaListeners=PLAINTEXT://:9092":   "public/default [{PLAINTEXT 127.0.0.7:9092 inside:9092 false false}]",
		"kafkaListeners=plaintext://0.0.0.0:9092":                                                              "public/default [{PLAINTEXT 0.0.0.0:9092 inside:9092 false false}]",
		"kafkaListeners=SASL_PLAINTEXT://127.0.0.8:1":                                                          "public/default [{SASL_PLAINTEXT 127.0.0.8:1 127.0.0.8:1 false true}]",
		"kafkaListeners=OUT://:1 kafkaProtocolMap=OUT:SASL_PLAINTEXT kafkaAdvertisedListeners=OUT://outside:2": "public/default [{OUT 127.0.0.7:1 outside:2 false true}]",

		"kafkaListeners=localhost:9092":                                    "is not NAME://host:port",
		"kafkaListeners=PLAINTEXT://:1,PLAINTEXT://:2":                     "named twice",
		"kafkaListeners=PLAINTEXT://:1 kafkaAdvertisedListeners=OUT://b:1": "names OUT, which is not in kafkaListeners",
		"kafkaListeners=OUT://:1":                                          "kafkaProtocolMap must give it",
		"kafkaListeners=SSL://:1":                                          "needs the broker's certificate",
	} {
		args := []string{"--set=bindAddress=127.0.0.7", "--set=advertisedAddress=inside"}
		for set := range strings.FieldsSeq(sets) {
			args = append(args, "--set="+set)
		}
		c, _, _, _, err := Parse("test", args)
		got := fmt.Sprint(err)
		if err == nil {
			o, _ := c.KafkaOptions()
			got = fmt.Sprint(o.Namespace, " ", o.Listeners)
		}
		if !strings.Contains(got, want) {
			t.Errorf("%s: %s, want %s", sets, got, want)
		}
	}
}
