// Package audit writes the audit trail: one record for each change and each refusal, in one shape for all protocols.
//
// A front end makes the Record, since it knows who asks and how the request has ended. The code that makes a change knows the old
// and the new value, and passes them up in the request's context (notes.go). It must leave secrets out.
//
// Records are log lines with the message "Audit", and so are also exported by OTLP. They are written whatever the log level is.
// Anybody can cause refusals, so a flood of those is summed up (flood.go). Changes are never left out.
package audit
