// Package kafkatest makes and reads Kafka's record batches for tests, and has a client that speaks in single requests. It encodes
// and decodes with franz-go's kmsg and calls the compression libraries as that client does, so it shares no code with
// pkg/kafkalog/kafkabatch or pkg/frontend/kafka and can serve as their reference.
package kafkatest
