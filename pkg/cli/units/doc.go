// Package units reads and prints sizes, durations, times and counts as people write them.
//
// What Size and Duration print is exact, and is read back as the same value. RoughSize, Count, Rate and Age round, for tables.
// A number whose unit is in doubt is refused, with the forms that would be right.
package units
