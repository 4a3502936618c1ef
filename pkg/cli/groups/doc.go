// Package groups has the commands for Kafka's consumer groups: list, show, reset and delete. They call the admin REST of any
// broker, so they need no way to Kafka's listener.
//
// A reset always begins with a preview, and then commits exactly the offsets that it has shown.
package groups
