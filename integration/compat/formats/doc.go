// Package formats tests that this build opens the data of earlier ones, and refuses that of later ones.
//
// Each directory of testdata is named after the build that made it, and never changes:
//
//	data.tgz       the directory "data" of a standalone
//	manifest.json  its topics, what each subscription has left, partitions, and the last sequence id of the producer "the-one"
//	digests.json   a SHA-256 over the messages of each topic, as that build served them
//	state.json     if that build had policies and schemas: its REST answers by path, and the messages of the namespace shop/live
//	kafka.json     if it spoke Kafka's protocol: records by "topic partition" as Python prints them, configs, and a group's offsets
//	shop.json      if it had object stores: ACLs, users, subjects, segments and offloaded records; data.tgz then also has "objects"
//	*.conf         what its daemons printed as their settings
//
// A build that changes a format adds a directory, and writes its digests with
//
//	go test ./compat/formats -run TestOlderData/NAME -bin DIR_OF_THAT_BUILD -record
package formats
