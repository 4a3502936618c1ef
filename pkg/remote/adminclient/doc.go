// Package adminclient calls Pulsar's admin REST v2, of a Geminga or of a Pulsar. Only the methods in console.go need Geminga.
//
// A Client is safe for concurrent use. It follows a broker's redirect with the same method, body and credentials, but never
// from https to http. It tries the next address when it cannot connect. It repeats a request that a rate limit has refused
// with 429, and a GET that is answered with 503. Unless Options.Idempotent is set it repeats no other request that may have
// arrived, because some, such as a skip, must not act twice.
//
// A broker's refusal is an *Error. Any other error means that no answer came, or that it could not be read.
package adminclient
