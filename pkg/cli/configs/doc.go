// Package configs has the commands for the configs that Kafka's clients know of a topic: list, set and unset. The broker
// checks names and values. A command asks first if its change can delete messages, or moves keys to other partitions.
package configs
