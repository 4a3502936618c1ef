// Package readlane carries a backlog from a bookie to a broker on plain connections, which share gRPC's port and its TLS. gRPC
// would copy each byte three times more, and pass it through a further goroutine at each end. A lane sends entries from the memory
// in which the bookie has verified them, and receives them into the memory from which the broker sends them on.
//
//	broker   magic, frame with a Target          frame with a ReadRequest                      …
//	bookie                                magic                             frames with ReadResponses, the last with a result
//
//	frame    length of the message 4 │ length of the entries 4 │ checksum 4 │ message │ entries
//
// Numbers are little endian. The checksum is the CRC32C of both lengths and the message. The entries have their own, which the
// receiver must verify. A lane carries one read at a time.
//
// A lane explains no failure, it just ends. The broker then asks by gRPC, which older bookies speak too.
package readlane
