// Package manage has the commands that list, create, change and delete things: topics, subscriptions, namespaces, tenants,
// permissions, schemas and contexts, each in a file of its name. A command that destroys something first says what, with its
// figures, and asks.
package manage
