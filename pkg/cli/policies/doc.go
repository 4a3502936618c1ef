// Package policies has the commands that show and change policies. The broker says which value is in force, where it comes from,
// and by which route it is set. This package adds the names, sizes and durations that people write, and asks before a change
// deletes data.
package policies
