package schemacodec

// Decoder says how a client reads an Avro value that was written with another schema than its own. Each kind returns wrong values in
// its own cases, without an error.
type Decoder int

const (
	// FallsBack is the Python client, and is assumed for unknown clients. It follows Avro's rules. If those refuse a value, it reads the
	// bytes as if they had been written with its own schema.
	FallsBack Decoder = iota
	// Lenient is the Java client. It follows Avro's rules, but ignores logical types and the names of records.
	Lenient
	// ByFieldNames is the Go client. It decodes with the writer's schema alone, and so applies neither defaults nor aliases.
	ByFieldNames
)

// Reading checks the values of one schema for a client that has another. It is safe for concurrent use.
type Reading interface {
	// Check returns an error if the client would return another value than was written. It passes a value on which the client fails.
	Check(payload []byte) error
}

// NewReading returns nil if the client misreads no value. Either codec may be nil.
func NewReading(writer, reader *Codec, d Decoder) Reading {
	if writer == nil || reader == nil {
		return nil
	}
	switch w := writer.format.(type) {
	case *avroFormat:
		return newAvroReading(w, reader.avro(), d)
	case *nativeFormat:
		r, _ := reader.format.(*nativeFormat)
		return newProtobufReading(w, r)
	}
	return nil
}
