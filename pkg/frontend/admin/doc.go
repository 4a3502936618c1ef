// Package admin is Pulsar's admin and lookup REST v2, in front of the paths of package health.
//
//	pulsar-admin      ─▶ /admin/v2/…   ─┐
//	HTTP lookups      ─▶ /lookup/v2/…  ─┴─▶ a type for each resource (topicsAPI, …) ─▶ Broker: the parts of the core
//
// Unknown paths, methods and failures answer in Pulsar's shape, {"reason": "…"}, which its clients print.
//
// All of Pulsar's routes are rows of one table (routes.go), from which docs/reference/admin.md is made; those of features that
// Geminga lacks answer 501 (notserved.go). adapter.go parses the names in a path and answers errors. A request about one topic
// is served by the topic's owner, and other brokers redirect there (owner.go). For a partitioned topic the broker calls the
// owner of each partition (partitioned.go).
//
// The routes that Pulsar lacks are below /admin/geminga/v1. They answer for the whole cluster, and do their work in the packages
// inventory, overview, browse and kafkagroups.
//
// Handlers run on net/http's goroutines and hold no state but the caches of those packages; everything in Options must be safe
// for concurrent use. Every request has a deadline, and everything that a client sends is bounded.
//
// Non-obvious:
//   - Topic names may hold an escaped slash (%2F): paths are matched in their escaped form. names.go decodes them.
package admin
