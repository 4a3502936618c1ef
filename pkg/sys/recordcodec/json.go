package recordcodec

import (
	"bytes"
	"compress/gzip"
	"encoding/json"
	"errors"
	"io"
)

// CompressJSON returns a value as JSON in gzip.
func CompressJSON(value any) ([]byte, error) {
	var b bytes.Buffer
	w := gzip.NewWriter(&b)
	err := errors.Join(json.NewEncoder(w).Encode(value), w.Close())
	return b.Bytes(), err
}

// DecompressJSON reads what CompressJSON has written. It reads to the end, where the checksum is.
func DecompressJSON(data []byte, value any) error {
	r, err := gzip.NewReader(bytes.NewReader(data))
	if err != nil {
		return err
	}
	text, err := io.ReadAll(r)
	if err != nil {
		return err
	}
	return json.Unmarshal(text, value)
}
