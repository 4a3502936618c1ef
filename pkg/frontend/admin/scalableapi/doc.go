// Package scalableapi has the answers of the REST routes below /admin/v2/scalable, in the shapes that Pulsar's admin client
// reads: a scalable topic's graph, its statistics, and those of one segment. Package admin has the routes.
package scalableapi
