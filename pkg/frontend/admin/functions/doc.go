// Package functions is the REST for Pulsar's functions and connectors: the package service, which the broker serves, and the
// routes of a worker, which it passes on. Package admin has checked the caller's permission.
//
// Bodies are streamed, and may take packages.TransferTime.
package functions
