// Package segments is geminga scalable: it creates, shows and deletes scalable topics, splits and merges their segments, and
// manages their subscriptions. Policies, permissions and schemas have their usual commands, which take a name with topic://.
package segments
