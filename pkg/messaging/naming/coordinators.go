package naming

// CoordinatorsTopic is what Pulsar's clients ask for to find the transaction coordinators: one for each partition. No such topic
// is stored.
const CoordinatorsTopic = "persistent://pulsar/system/transaction_coordinator_assign"

// IsOfCoordinators reports that a name is CoordinatorsTopic or one of its partitions.
func (n TopicName) IsOfCoordinators() bool {
	return n.Tenant == "pulsar" && n.Partitioned().String() == CoordinatorsTopic
}
