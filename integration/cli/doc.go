// Package cli tests the command line, geminga, against real brokers: its manual, what it promises of messages, and terminals.
package cli
