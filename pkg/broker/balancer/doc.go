// Package balancer measures the load of this broker, and moves and splits bundles: as the leader of the brokers has planned it,
// as an administrator asks, and all of them at a shutdown. Package balance makes the plans.
//
// Before a bundle leaves, its topics end their dispatch and close, and its owner record is written. Only then are the clients
// told.
package balancer
