// Package jobs runs work that may wait: it turns an asynchronous call into a blocking one (Await), makes some calls at a time
// (Some, All, Each), bounds how many run at once (Limit), and starts asynchronous ones as fast as earlier ones finish (Pacer).
// None of it belongs on the path of a message.
package jobs
