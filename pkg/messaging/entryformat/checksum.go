package entryformat

import "hash/crc32"

// WholeChecksum returns the CRC32C of all of b, which was given to Parse and has passed Verify. It derives that from the client's
// checksum without reading the message again. It returns 0 if there is none, or if reading is as cheap.
func (s *Section) WholeChecksum(b []byte) uint32 {
	if !s.HasChecksum || len(s.covered) < minDerivedChecksum {
		return 0
	}
	head := crc32.Checksum(b[:len(b)-len(s.covered)], castagnoliTable)
	return joinChecksums(head, s.Checksum, len(s.covered))
}

const minDerivedChecksum = 4 << 10

// joinChecksums returns the CRC32C of two pieces from theirs. A CRC is a remainder of polynomials, and appending n bytes
// multiplies the first piece by x^(8n).
func joinChecksums(first, second uint32, secondLen int) uint32 {
	for k := 0; secondLen > 0; k, secondLen = k+1, secondLen>>1 {
		if secondLen&1 != 0 {
			first = multiply(first, shiftTable[k])
		}
	}
	return first ^ second
}

// shiftTable[k] is x^(8 × 2^k), modulo the polynomial.
var shiftTable = func() (t [32]uint32) {
	t[0] = 1 << (31 - 8)
	for k := 1; k < len(t); k++ {
		t[k] = multiply(t[k-1], t[k-1])
	}
	return t
}()

// multiply multiplies modulo Castagnoli's polynomial. The top bit of a word is the coefficient of x^0.
func multiply(a, b uint32) (product uint32) {
	for ; a != 0; a <<= 1 {
		product ^= b & -(a >> 31)
		b = b>>1 ^ crc32.Castagnoli&-(b&1)
	}
	return product
}
