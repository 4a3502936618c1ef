// Package sharedbuf has byte buffers that count their references, and are used again after the last. Fresh memory costs a page
// fault for every 4 KiB, which is more than filling it does.
//
// A buffer that is never released is left to the garbage collector, so losing a reference is safe. Using the bytes after
// releasing one is not; builds with invariants overwrite them.
package sharedbuf
