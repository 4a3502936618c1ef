// Package sparemem has blocks of memory that the kernel may take back, as it does with its page cache.
//
// A block that is lent keeps its content until some program needs the memory. The kernel then replaces pages of it with zeros,
// and tells nobody. So a block remembers one word of each page that is not zero, and Hold looks at those words while it writes to
// them. A page that was written to is no longer taken.
//
// Only Linux can do this (MADV_FREE). Nothing here is safe for concurrent use.
package sparemem
