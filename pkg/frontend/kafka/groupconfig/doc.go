// Package groupconfig knows the configs of Kafka's share groups, and keeps them in the metadata, where the owner of any partition
// finds them. As in Kafka they can be set before a group exists, and outlast it: a group that is deleted and begun again must not
// fall back to the latest offset.
package groupconfig
