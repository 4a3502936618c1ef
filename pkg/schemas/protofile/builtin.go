package protofile

import (
	"strings"

	"github.com/bufbuild/protocompile"
	"google.golang.org/protobuf/reflect/protoregistry"

	// These register the files of google/type.
	_ "google.golang.org/genproto/googleapis/type/calendarperiod"
	_ "google.golang.org/genproto/googleapis/type/color"
	_ "google.golang.org/genproto/googleapis/type/date"
	_ "google.golang.org/genproto/googleapis/type/datetime"
	_ "google.golang.org/genproto/googleapis/type/dayofweek"
	_ "google.golang.org/genproto/googleapis/type/decimal"
	_ "google.golang.org/genproto/googleapis/type/expr"
	_ "google.golang.org/genproto/googleapis/type/fraction"
	_ "google.golang.org/genproto/googleapis/type/interval"
	_ "google.golang.org/genproto/googleapis/type/latlng"
	_ "google.golang.org/genproto/googleapis/type/localized_text"
	_ "google.golang.org/genproto/googleapis/type/money"
	_ "google.golang.org/genproto/googleapis/type/month"
	_ "google.golang.org/genproto/googleapis/type/phone_number"
	_ "google.golang.org/genproto/googleapis/type/postaladdress"
	_ "google.golang.org/genproto/googleapis/type/quaternion"
	_ "google.golang.org/genproto/googleapis/type/timeofday"
)

const (
	metaPath     = "confluent/meta.proto"
	typesHeading = `syntax = "proto3"; package confluent.type; `
	decimalFile  = typesHeading + `message Decimal { bytes value = 1; uint32 precision = 2; int32 scale = 3; }`
)

var confluentTable = map[string]string{
	"confluent/type/decimal.proto":  decimalFile,
	"confluent/types/decimal.proto": decimalFile, // as Python's client names it
	"confluent/type/variant.proto":  typesHeading + `message Variant { bytes metadata = 1; bytes value = 2; }`,
	metaPath: `syntax = "proto3"; package confluent; import "google/protobuf/descriptor.proto";
		message Meta { string doc = 1; map<string, string> params = 2; repeated string tags = 3; }
		extend google.protobuf.FileOptions { Meta file_meta = 1088; }
		extend google.protobuf.MessageOptions { Meta message_meta = 1088; }
		extend google.protobuf.FieldOptions { Meta field_meta = 1088; }
		extend google.protobuf.EnumOptions { Meta enum_meta = 1088; }
		extend google.protobuf.EnumValueOptions { Meta enum_value_meta = 1088; }`,
}

func builtIn(path string) (protocompile.SearchResult, bool) {
	if text, ok := confluentTable[path]; ok {
		return protocompile.SearchResult{Source: strings.NewReader(text)}, true
	}
	file, err := protoregistry.GlobalFiles.FindFileByPath(path) // protocompile links those of google/protobuf
	offered := strings.HasPrefix(path, "google/protobuf/") || strings.HasPrefix(path, "google/type/")
	return protocompile.SearchResult{Desc: file}, offered && err == nil
}
