package testsuites

import "testing"

func TestKafkaContainerForJava(t *testing.T) {
	expect(t, runJava(t, "FirstRecord.java"), "RESULT partitions 3", "RESULT received hello")
}

func TestComposeFileForKafka(t *testing.T) {
	compose := composeWith(t, "testdata/compose.kafka.yaml")
	compose("up", "--wait")
	expect(t, compose("exec", "-T", "kafka", "curl", "-s", "localhost:8080/admin/v2/brokers/configuration/runtime"),
		`"kafkaListeners":"DOCKER://:29092,HOST://0.0.0.0:9092"`, `"kafkaAdvertisedListeners":"DOCKER://kafka:29092,HOST://localhost:9092"`)
	expect(t, compose("logs"), "KAFKA_LOG_SEGMENT_BYTES has no effect")

	registry := func() string { return compose("port", "kafka", "8081") }
	run(t, "curl", "--silent", "--fail", registry()+"/subjects/orders-value/versions", "--data", `{"schema":"\"string\""}`)
	compose("down")
	compose("up", "--wait")
	expect(t, run(t, "curl", "--silent", registry()+"/subjects"), "orders-value")
}

// A suite that tests its own security settings must not pass against a broker that ignores them.
func TestKafkaSecurityIsRefused(t *testing.T) {
	for _, name := range []string{"KAFKA_AUTHORIZER_CLASS_NAME", "KAFKA_SASL_ENABLED_MECHANISMS", "KAFKA_SSL_KEYSTORE_LOCATION"} {
		out, err := try("docker", "run", "--rm", "--network=none", "--env="+name+"=x", image, "/etc/kafka/docker/run")
		if err == nil {
			t.Errorf("the container has accepted %s", name)
		}
		expect(t, out, name+" is not supported")
	}
}
