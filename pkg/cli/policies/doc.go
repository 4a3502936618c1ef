// Package policies has the commands that show and change policies. The broker says which value is in force, where it comes from,
// and by which route it is set. This package reads and prints the sizes and durations that people write, as the table of
// package policy describes them, and asks before a change deletes data.
package policies
