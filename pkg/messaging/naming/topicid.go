package naming

import (
	"crypto/sha256"
	"fmt"
)

// KafkaTopicID returns the id of a topic that was created at a time in Unix milliseconds.
// It differs from that of every other topic, also from an earlier one of the same name. It begins
// with its namespace's mark, so that it can be found without an index. Groups store it with their offsets, so its recipe can
// never change.
func KafkaTopicID(name TopicName, createdAt int64) [16]byte {
	sum, mark := sha256.Sum256(fmt.Append(nil, name, " ", createdAt)), MarkOf(name.NamespaceName())
	copy(sum[:], mark[:])
	return [16]byte(sum[:16])
}

// NamespaceMark begins the ids of all topics in a namespace. Several namespaces may have the same.
type NamespaceMark [4]byte

// MarkOf returns the mark of a namespace.
func MarkOf(ns NamespaceName) NamespaceMark {
	sum := sha256.Sum256([]byte(ns.String()))
	return NamespaceMark(sum[:])
}
