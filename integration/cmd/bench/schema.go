package main

import (
	"errors"

	"google.golang.org/protobuf/proto"

	"geminga/integration/perf/check"
	"geminga/pkg/messaging/protocol"
	"geminga/rpc/pulsarpb"
)

// avroSchema is nil without -schema. Any o.size bytes are a valid record of it, so the payloads stay as they are.
func (o *options) avroSchema() *pulsarpb.Schema {
	if !o.schema {
		return nil
	}
	return &pulsarpb.Schema{
		Name: proto.String("bench"), Type: pulsarpb.Schema_Avro.Enum(), SchemaData: []byte(check.AvroSchema(o.size)),
	}
}

// schemaVersionOf reads the version in a PRODUCER_SUCCESS; nil if there is none.
func (o *options) schemaVersionOf(f *protocol.Frame) ([]byte, error) {
	var cmd pulsarpb.BaseCommand
	if err := f.Unmarshal(&cmd); err != nil {
		return nil, err
	}
	if version := cmd.GetProducerSuccess().GetSchemaVersion(); len(version) > 0 {
		return version, nil
	}
	if o.schema && !o.schemaOptional {
		return nil, errors.New("the broker gave the schema no version: this build has no schemas")
	}
	return nil, nil
}
