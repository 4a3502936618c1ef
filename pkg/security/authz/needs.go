package authz

import "geminga/pkg/security/acl"

// Need is the least that a command or a route asks of its caller. The zero Need is denied to everybody.
type Need string

// The needs that Pulsar knows. A superuser meets every need, and a tenant's admin all but Superuser within the tenant.
const (
	AnyRole         Need = "any role"
	Lookup          Need = "produce or consume"
	Produce         Need = "produce"
	Consume         Need = "consume"
	ConsumeAll      Need = "consume with every subscription"
	ConsumeReserved Need = "consume with a subscription that is reserved for it"
	Replicate       Need = "tenant admin or replicator" // a role in Rules.Replicators that may produce
	TenantAdmin     Need = "tenant admin"
	Superuser       Need = "superuser"

	// These are granted on a namespace. ACLs say nothing about them.
	Functions Need = "functions"
	Sources   Need = "sources"
	Sinks     Need = "sinks"
	Packages  Need = "packages"
)

// The needs that only ACLs tell apart. meaningTable says what else meets them.
const (
	CreateTopic     Need = "tenant admin or ACL create"
	CreateByUse     Need = "produce, consume or ACL create"
	DeleteTopic     Need = "tenant admin or ACL delete"
	DeleteRecords   Need = "tenant admin or ACL delete on the topic"
	AddPartitions   Need = "tenant admin or ACL alter"
	Reassign        Need = "tenant admin or ACL alter on the cluster"
	AlterConfigs    Need = "tenant admin or ACL alter-configs"
	DescribeConfigs Need = "produce, consume or ACL describe-configs"
	DescribeOffsets Need = "consume or ACL describe"

	UseGroup                Need = "use a group"
	DescribeGroup           Need = "describe a group"
	DeleteGroup             Need = "delete a group"
	DescribeGroupConfigs    Need = "describe a group's configs"
	AlterGroupConfigs       Need = "alter a group's configs"
	UseTransactionalID      Need = "use a transactional id"
	DescribeTransactionalID Need = "describe a transactional id"

	DescribeCluster        Need = "superuser or ACL describe"
	AlterCluster           Need = "superuser or ACL alter"
	DescribeClusterConfigs Need = "superuser or ACL describe-configs"
	AlterClusterConfigs    Need = "superuser or ACL alter-configs"
	CreateAnyTopic         Need = "superuser or ACL create"
	ActAsBroker            Need = "superuser or ACL cluster-action"

	// These tell no secret and change nothing. Only in a cluster with ACLs does a role need some grant or an ACL for them.
	SeeBrokers       Need = "any grant or ACL describe"
	SeeBrokerConfigs Need = "any grant or ACL describe-configs"
	ElectLeaders     Need = "any grant or ACL alter"
	GetProducerID    Need = "any grant or ACL idempotent-write"
)

// meaning is a Need in the terms of both systems.
type meaning struct {
	grant     Need // one of Pulsar's. For other resources than topics, the role may have it anywhere
	resource  acl.ResourceType
	operation acl.Operation
	onlyDeny  bool          // an ACL on the resource cannot allow it
	orCluster acl.Operation // allows it for all topics in the namespace of Kafka's clients, whatever their own ACLs say
}

var meaningTable = map[Need]meaning{
	AnyRole:         {grant: AnyRole},
	Superuser:       {grant: Superuser},
	Lookup:          {grant: Lookup, resource: acl.Topic, operation: acl.Describe},
	Produce:         {grant: Produce, resource: acl.Topic, operation: acl.Write},
	Consume:         {grant: Consume, resource: acl.Topic, operation: acl.Read},
	ConsumeAll:      {grant: ConsumeAll, resource: acl.Topic, operation: acl.Read, onlyDeny: true},
	ConsumeReserved: {grant: ConsumeReserved, resource: acl.Topic, operation: acl.Read, onlyDeny: true},
	Replicate:       {grant: Replicate, resource: acl.Topic, operation: acl.Write, onlyDeny: true},
	TenantAdmin:     {grant: TenantAdmin, resource: acl.Topic, operation: acl.AlterConfigs, onlyDeny: true},

	Functions: {grant: Functions},
	Sources:   {grant: Sources},
	Sinks:     {grant: Sinks},
	Packages:  {grant: Packages},

	CreateTopic:     {grant: TenantAdmin, resource: acl.Topic, operation: acl.Create, orCluster: acl.Create},
	CreateByUse:     {grant: Lookup, resource: acl.Topic, operation: acl.Create, orCluster: acl.Create},
	DeleteTopic:     {grant: TenantAdmin, resource: acl.Topic, operation: acl.Delete, orCluster: acl.Delete},
	DeleteRecords:   {grant: TenantAdmin, resource: acl.Topic, operation: acl.Delete},
	AddPartitions:   {grant: TenantAdmin, resource: acl.Topic, operation: acl.Alter},
	Reassign:        {grant: TenantAdmin, resource: acl.Topic, operation: acl.Alter, onlyDeny: true, orCluster: acl.Alter},
	AlterConfigs:    {grant: TenantAdmin, resource: acl.Topic, operation: acl.AlterConfigs},
	DescribeConfigs: {grant: Lookup, resource: acl.Topic, operation: acl.DescribeConfigs},
	DescribeOffsets: {grant: Consume, resource: acl.Topic, operation: acl.Describe},

	UseGroup:                {grant: Consume, resource: acl.Group, operation: acl.Read},
	DescribeGroup:           {grant: AnyRole, resource: acl.Group, operation: acl.Describe},
	DeleteGroup:             {grant: Consume, resource: acl.Group, operation: acl.Delete},
	DescribeGroupConfigs:    {grant: Consume, resource: acl.Group, operation: acl.DescribeConfigs},
	AlterGroupConfigs:       {grant: Consume, resource: acl.Group, operation: acl.AlterConfigs},
	UseTransactionalID:      {grant: Produce, resource: acl.TransactionalID, operation: acl.Write},
	DescribeTransactionalID: {grant: AnyRole, resource: acl.TransactionalID, operation: acl.Describe},

	DescribeCluster:        {grant: Superuser, resource: acl.Cluster, operation: acl.Describe},
	AlterCluster:           {grant: Superuser, resource: acl.Cluster, operation: acl.Alter},
	DescribeClusterConfigs: {grant: Superuser, resource: acl.Cluster, operation: acl.DescribeConfigs},
	AlterClusterConfigs:    {grant: Superuser, resource: acl.Cluster, operation: acl.AlterConfigs},
	CreateAnyTopic:         {grant: Superuser, resource: acl.Cluster, operation: acl.Create},
	ActAsBroker:            {grant: Superuser, resource: acl.Cluster, operation: acl.ClusterAction},
	SeeBrokers:             {grant: AnyRole, resource: acl.Cluster, operation: acl.Describe},
	SeeBrokerConfigs:       {grant: AnyRole, resource: acl.Cluster, operation: acl.DescribeConfigs},
	ElectLeaders:           {grant: AnyRole, resource: acl.Cluster, operation: acl.Alter},
	GetProducerID:          {grant: AnyRole, resource: acl.Cluster, operation: acl.IdempotentWrite},
}

// NeedOf returns the need that stands for one of acl.ResourceType.Operations, or the zero Need.
func NeedOf(t acl.ResourceType, op acl.Operation) Need {
	for _, need := range []Need{
		Consume, Produce, CreateTopic, DeleteTopic, AddPartitions, Lookup, DescribeConfigs, AlterConfigs,
		UseGroup, DeleteGroup, DescribeGroup, DescribeGroupConfigs, AlterGroupConfigs, UseTransactionalID, DescribeTransactionalID,
		CreateAnyTopic, AlterCluster, DescribeCluster, ActAsBroker, DescribeClusterConfigs, AlterClusterConfigs, GetProducerID,
	} {
		if m := meaningTable[need]; m.resource == t && m.operation == op {
			return need
		}
	}
	return ""
}

// WithoutACLs returns the need of Pulsar's that meets this one where there are no ACLs.
func (n Need) WithoutACLs() Need { return meaningTable[n].grant }
