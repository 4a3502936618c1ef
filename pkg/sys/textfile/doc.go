// Package textfile reads text as editors and shells save it: with a byte order mark, in UTF-16, and with the line ends of any
// system. It does no I/O. Text that is plain UTF-8 with LF comes back unchanged.
//
// Decode and Clean never fail, and pass on what they cannot read, as keys and passwords need. ToUTF8 and Decoder are for text
// that is stored. They guess no encoding of eight bits, since the same byte is another letter in each.
package textfile
