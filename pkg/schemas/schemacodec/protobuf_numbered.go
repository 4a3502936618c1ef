package schemacodec

import (
	"encoding/json"
	"errors"
	"fmt"
	"strconv"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/types/descriptorpb"
)

// numberedFormat is the schema PROTOBUF. Its definition is written as Avro's and so lacks the numbers of the fields. The Java
// client lists those of the outermost message in a property; all other fields can be shown only by number, and cannot be encoded.
type numberedFormat struct {
	named  *nativeFormat               // has the fields that are no messages
	nested map[protowire.Number]string // the names of the others
}

func parseNumberedFields(properties map[string]string) (format, error) {
	var listed []struct {
		Number            int32
		Name, Type, Label string
	}
	if text := properties["__PARSING_INFO__"]; text != "" {
		if err := json.Unmarshal([]byte(text), &listed); err != nil {
			return nil, fmt.Errorf("__PARSING_INFO__: %w", err)
		}
	}
	f, root := &numberedFormat{nested: map[protowire.Number]string{}}, &descriptorpb.DescriptorProto{Name: new("Message")}
	for _, field := range listed {
		kind := descriptorpb.FieldDescriptorProto_Type(descriptorpb.FieldDescriptorProto_Type_value["TYPE_"+field.Type])
		label := descriptorpb.FieldDescriptorProto_LABEL_OPTIONAL
		switch field.Type {
		case "MESSAGE", "GROUP":
			f.nested[protowire.Number(field.Number)] = field.Name
			continue
		case "ENUM":
			kind = descriptorpb.FieldDescriptorProto_TYPE_INT32
		}
		if field.Label == "LABEL_REPEATED" {
			label = descriptorpb.FieldDescriptorProto_LABEL_REPEATED
		}
		root.Field = append(root.Field, &descriptorpb.FieldDescriptorProto{
			Name: &field.Name, Number: &field.Number, Type: &kind, Label: &label,
		})
	}
	file := &descriptorpb.FileDescriptorProto{Name: new("schema.proto"), MessageType: []*descriptorpb.DescriptorProto{root}}
	var err error
	f.named, err = newNative(&descriptorpb.FileDescriptorSet{File: []*descriptorpb.FileDescriptorProto{file}}, root.GetName())
	return f, err
}

func (f *numberedFormat) decode(payload []byte) ([]byte, error) {
	m, err := f.named.unmarshal(payload)
	if err != nil {
		return nil, err
	}
	named, err := f.named.render(m)
	if err != nil || len(m.GetUnknown()) == 0 {
		return named, err
	}
	others, ok := byNumbers(m.GetUnknown(), f.nested, 0)
	switch {
	case !ok:
		return nil, errors.New("it has groups, which only PROTOBUF_NATIVE describes")
	case len(named)+len(others) > MaxJSON:
		return nil, errTooMuchJSON
	case string(named) == "{}":
		return others, nil
	}
	return fmt.Appendf(named[:len(named)-1], ",%s", others[1:]), nil
}

func (f *numberedFormat) encode(text []byte) ([]byte, error) {
	payload, err := f.named.encode(text)
	if err != nil && (len(f.nested) > 0 || f.named.root.Fields().Len() == 0) {
		err = fmt.Errorf("%w; a PROTOBUF schema does not give the numbers of all fields, as PROTOBUF_NATIVE does", err)
	}
	return payload, err
}

// maxGuessedNesting bounds how often the same bytes are copied.
const maxGuessedNesting = 16

// byNumbers writes a message of unknown type, and returns false if it is none. A field that occurs several times is a list.
func byNumbers(message []byte, names map[protowire.Number]string, depth int) ([]byte, bool) {
	var order []protowire.Number
	values, repeated := map[protowire.Number][]byte{}, map[protowire.Number]bool{}
	for len(message) > 0 {
		number, kind, n := protowire.ConsumeTag(message)
		if n < 0 || kind == protowire.StartGroupType {
			return nil, false
		}
		size := protowire.ConsumeFieldValue(number, kind, message[n:])
		if size < 0 {
			return nil, false
		}
		repeated[number] = values[number] != nil
		if repeated[number] {
			values[number] = append(values[number], ',')
		} else {
			order = append(order, number)
		}
		values[number] = appendGuess(values[number], kind, message[n:n+size], names[number] != "", depth)
		message = message[n+size:]
	}
	out := []byte{'{'}
	for i, number := range order {
		if i > 0 {
			out = append(out, ',')
		}
		name, layout := names[number], ":%s"
		if name == "" {
			name = strconv.Itoa(int(number))
		}
		if repeated[number] {
			layout = ":[%s]"
		}
		out = fmt.Appendf(appendString(out, name), layout, values[number])
	}
	return append(out, '}'), true
}

// appendGuess writes numbers as signed integers, and bytes as text, as a message or in base64, whichever fits first.
func appendGuess(dst []byte, kind protowire.Type, encoded []byte, isMessage bool, depth int) []byte {
	switch kind {
	case protowire.VarintType:
		n, _ := protowire.ConsumeVarint(encoded)
		return strconv.AppendInt(dst, int64(n), 10)
	case protowire.Fixed32Type:
		n, _ := protowire.ConsumeFixed32(encoded)
		return strconv.AppendInt(dst, int64(int32(n)), 10)
	case protowire.Fixed64Type:
		n, _ := protowire.ConsumeFixed64(encoded)
		return strconv.AppendInt(dst, int64(n), 10)
	}
	value, _ := protowire.ConsumeBytes(encoded)
	text := isText(value)
	if depth < maxGuessedNesting && (isMessage || !text || len(value) > 0 && value[0] == '\n') { // the tag of field 1 is a newline
		if message, ok := byNumbers(value, nil, depth+1); ok {
			return append(dst, message...)
		}
	}
	if text {
		return appendString(dst, string(value))
	}
	quoted, _ := json.Marshal(value)
	return append(dst, quoted...)
}
