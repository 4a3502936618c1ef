package brokerconf

import (
	"math"
	"time"

	"geminga/cmd/internal/settings"
)

func (c *Config) registerTransactions(s *settings.Set) {
	o, count := &c.Options.Transactions, settings.Range{Min: 0, Max: math.MaxInt32}
	s.Bool(&o.Enabled, "transactionCoordinatorEnabled", false,
		"serve transactions to Pulsar's and Kafka's clients; the same on all brokers")
	s.Int(&o.MaxOpen, "maxActiveTransactionsPerCoordinator", 10_000, count,
		"most open transactions of one role on each of the 16 coordinators; 0: no limit").In("transactions")
	s.Int(&o.MaxProducers, "kafkaMaxTransactionalIdsPerCoordinator", 100_000, count,
		"most transactional ids of one role on each coordinator; 0: no limit").In("ids")
	s.Duration(&o.MaxKafkaTimeout, "kafkaTransactionMaxTimeoutMs", 900_000, time.Millisecond,
		"greatest transaction.timeout.ms of a producer")
	s.Duration(&o.ProducerExpiry, "kafkaTransactionalIdExpirationMs", 604_800_000, time.Millisecond,
		"how long a transactional id is kept after its last transaction")
}
