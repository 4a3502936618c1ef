// Package testkit is what the tests of the bookie's packages share: a network in memory that can be cut and works in virtual time,
// small journals, and generated logs. It is for tests only, and imports none of the packages that it helps to test.
package testkit
