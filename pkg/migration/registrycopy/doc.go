// Package registrycopy copies the subjects of one schema registry into another, by Confluent's REST API. Each version keeps
// its number and its id, since records name their schemas by that. Versions that are deleted softly are copied too, because old
// records may still need them.
//
// It only reads the source. Compare says what the target lacks and Apply adds that, so a copy can be interrupted anywhere.
package registrycopy
