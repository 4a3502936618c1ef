// Package rights has the commands acls, users and quotas. They call the admin REST, so the broker checks every name and
// decides every question. A password comes from a file or from standard input, and never from an argument, which other users
// of the machine could read.
package rights
