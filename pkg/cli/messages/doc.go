// Package messages has the commands that speak the binary protocol: produce, consume and tail.
//
//   - produce succeeds only when every message has a receipt. Otherwise it names the lines without one, and the first that it has
//     not sent.
//   - consume acknowledges a message only after the write of its text has succeeded.
//   - tail uses readers, so it changes no subscription and leaves none. With --offset, tail and consume read by the admin REST.
//
// All three hold a bounded number of bytes, however many messages pass.
package messages
