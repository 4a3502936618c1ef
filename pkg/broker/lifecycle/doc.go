// Package lifecycle holds what every part of a broker must agree on: how far the broker has come in shutting down, and which
// errors pass by themselves. A front end answers an error for which Transient is true with the code on which its clients try
// again.
package lifecycle
