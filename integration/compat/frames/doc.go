// Package frames speaks the binary protocol to a brokerd standalone, frame by frame, and compares each answer with the
// one that Apache Pulsar gave. It consists of tests only.
//
//	testdata/pulsar-4.2.4.txt   Pulsar's answers, as recorded
//	testdata/differences.txt    where Geminga answers otherwise on purpose; docs/reference/compatibility.md must name each case
//
// To record again, start a Pulsar standalone with transactionCoordinatorEnabled=true, and run
//
//	go test ./compat/frames -run TestAnswers -record 127.0.0.1:6650 -record.http 127.0.0.1:8080
//
// This creates the namespace public/frames and deletes it afterwards. It also uses the topic public/default/just-a-name.
package frames
