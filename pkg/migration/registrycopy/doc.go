// Package registrycopy copies the subjects of one schema registry into another, by Confluent's REST API. Each version keeps its
// number and its id, since records name their schemas by the id. Soft-deleted versions are copied too, because old records may
// still need them.
//
//	Registry    is a client of one registry, built on franz-go's sr     registry.go, throttle.go
//	lister      lists the versions of a registry with few requests      list.go, contexts.go
//	Copier      compares two registries, and copies what one lacks      copy.go, configs.go, try.go
//	Copier.Back copies the target's new versions into the source        back.go
//
// A copy can be interrupted anywhere. It notes in a Journal what it has copied, so that it never undoes what an operator has
// changed in the target since.
package registrycopy
