// Package websocket runs one script against the WebSocket API and the REST producer of a brokerd standalone, and compares each
// frame and answer with the one that Apache Pulsar gave. It consists of tests only.
//
//	testdata/pulsar-4.2.4.txt   Pulsar's answers, as recorded
//	testdata/differences.txt    where Geminga answers otherwise on purpose; docs/reference/websocket.md must name each case
//
// To record again, start a Pulsar standalone, and run
//
//	go test ./compat/websocket -record 127.0.0.1:6650 -record.http 127.0.0.1:8080
//
// This also runs pkg/remote/client against that Pulsar. It creates namespaces public/sockets-*, and leaves them there.
package websocket
