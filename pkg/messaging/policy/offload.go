package policy

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"strconv"
	"strings"
)

// Offload is Pulsar's OffloadPolicies. Its fields are kept as they were given, except for secrets.
type Offload map[string]json.RawMessage

// The fields of Offload that are numbers.
const (
	OffloadThresholdBytes   = "managedLedgerOffloadThresholdInBytes"
	OffloadThresholdSeconds = "managedLedgerOffloadThresholdInSeconds"
	OffloadDeletionLag      = "managedLedgerOffloadDeletionLagInMillis"
)

// UnmarshalJSON drops credentials. Brokers use only their own, and so no request can show one.
func (o *Offload) UnmarshalJSON(text []byte) error {
	var fields map[string]json.RawMessage
	err := json.Unmarshal(text, &fields)
	maps.DeleteFunc(fields, func(name string, value json.RawMessage) bool {
		return string(value) == "null" || strings.Contains(name, "Secret") || strings.Contains(name, "Credential") ||
			name == "managedLedgerExtraConfigurations"
	})
	*o = fields
	return err
}

// Number returns a field that is a whole number, with or without quotes, or nil.
func (o Offload) Number(name string) *int64 {
	n, err := strconv.ParseInt(strings.Trim(string(o[name]), `"`), 10, 64)
	if err != nil {
		return nil
	}
	return &n
}

func (o Offload) text(name string) (value string) {
	_ = json.Unmarshal(o[name], &value) // anything else counts as not set
	return value
}

// Place returns the bucket and the endpoint that the policy asks for. Either may be empty.
func (o Offload) Place() (bucket, endpoint string) {
	return cmp.Or(o.text("s3ManagedLedgerOffloadBucket"), o.text("managedLedgerOffloadBucket"),
			o.text("gcsManagedLedgerOffloadBucket")),
		cmp.Or(o.text("s3ManagedLedgerOffloadServiceEndpoint"), o.text("managedLedgerOffloadServiceEndpoint"))
}

// CheckNumbers refuses a threshold or a lag that is no number.
func (o Offload) CheckNumbers() error {
	for _, name := range []string{OffloadThresholdBytes, OffloadThresholdSeconds, OffloadDeletionLag} {
		if o[name] != nil && o.Number(name) == nil {
			return fmt.Errorf("%w: %s must be a whole number", ErrOutOfRange, name)
		}
	}
	return nil
}
