// Package refusal has the reasons for which a topic or a subscription refuses a request (errors.go) or a message (reason.go).
// They stand below both packages, so that a front end maps them to the codes of its protocol in one place.
package refusal
