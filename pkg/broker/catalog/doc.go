// Package catalog keeps the records that say what exists: clusters, tenants, namespaces with the boundaries of their bundles,
// topics and their partitions, policies, permissions and schemas. It opens no topic, so it works on any broker.
//
//	Catalog        which topics and partitions exist      catalog.go, create.go, partitions.go, inherit.go
//	Namespaces     their records and bundles              namespaces*.go, boundaries.go, ownerrecords.go
//	Policies       reads and edits for administrators     policies.go, grants.go
//	policyWatch    all policies in memory, for clients    policywatch.go, liveconfig.go
//	Authorizer     what a role may do                     authorizer.go
//	ScalableTopics the graphs of scalable topics          scalable*.go
//	TopicWatches   tells of topics that come and go       topicwatch.go, topiclist.go
//
// Methods with a context block; any goroutine may call them.
//
// Promises:
//
//   - A topic is created only under a name that its consumers will find, and only while its namespace is not being deleted.
//   - The records of a topic, namespace or tenant go with it. No client creates a deleted namespace or tenant again.
//   - A topic's epoch never decreases: each namespace stores its bundles, and a deleted one keeps their epochs.
package catalog
