// Package avrotest generates pairs of Avro schemas, one for a writer and one for a reader, with values and what the reader must get of
// them. Both schemas grow together, so the expected values do not depend on any implementation of schema resolution.
package avrotest
