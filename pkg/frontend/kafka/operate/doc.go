// Package operate serves the admin REST with Kafka's groups and configs, by the interfaces of package kafkaadmin. It leads to
// the same coordinator and the same configs as the requests of Kafka's own tools do.
package operate
