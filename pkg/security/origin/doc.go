// Package origin tells the requests that a browser makes for a foreign page from all others. Such a page could otherwise use
// the browser of an operator to reach a port that its own server cannot, or with credentials that the browser keeps.
//
// Programs are never refused: they send none of the headers that are judged here. A page is foreign if its origin is neither
// that of the request nor a trusted one. It is also foreign if it has reached a port on loopback under a name of the public DNS,
// which its owner can point at 127.0.0.1 (DNS rebinding).
package origin
