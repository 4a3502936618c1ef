// Package testsuites starts the image geminga/standalone in the ways that test suites start apachepulsar/pulsar and
// apache/kafka. It needs a Docker engine, Compose and Maven, so it runs only by make campaign WHAT=testcontainers. It is a module of
// its own, to keep Docker's libraries out of the other tests.
package testsuites
