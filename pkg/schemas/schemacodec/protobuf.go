package schemacodec

import (
	"bytes"
	"encoding/json"
	"fmt"
	"strings"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protopath"
	"google.golang.org/protobuf/reflect/protorange"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"
	"google.golang.org/protobuf/types/dynamicpb"
)

// nativeFormat is the schema PROTOBUF_NATIVE, which holds the descriptors of its message.
type nativeFormat struct {
	root  protoreflect.MessageDescriptor
	types *dynamicpb.Types
}

func parseNative(data []byte) (*nativeFormat, error) {
	var native struct {
		Set  []byte `json:"fileDescriptorSet"`
		Root string `json:"rootMessageTypeName"`
		File string `json:"rootFileDescriptorName"`
	}
	if err := json.Unmarshal(data, &native); err != nil {
		return nil, err
	}
	var set descriptorpb.FileDescriptorSet
	if err := (proto.UnmarshalOptions{RecursionLimit: MaxNesting}).Unmarshal(native.Set, &set); err != nil {
		return nil, fmt.Errorf("fileDescriptorSet: %w", err)
	}
	for _, file := range set.File { // the name may lack its package
		if file.GetName() == native.File && file.GetPackage() != "" {
			native.Root = file.GetPackage() + "." + strings.TrimPrefix(native.Root, file.GetPackage()+".")
		}
	}
	return newNative(&set, native.Root)
}

func newNative(set *descriptorpb.FileDescriptorSet, root string) (*nativeFormat, error) {
	files, err := protodesc.FileOptions{AllowUnresolvable: true}.NewFiles(set) // some clients leave out the files that it imports
	if err != nil {
		return nil, err
	}
	found, _ := files.FindDescriptorByName(protoreflect.FullName(root))
	message, ok := found.(protoreflect.MessageDescriptor)
	if !ok {
		return nil, fmt.Errorf("fileDescriptorSet has no message %.200q", root)
	}
	return &nativeFormat{message, dynamicpb.NewTypes(files)}, nil
}

func (f *nativeFormat) decode(payload []byte) ([]byte, error) {
	m, err := f.unmarshal(payload)
	if err != nil {
		return nil, err
	}
	return f.render(m)
}

func (f *nativeFormat) render(m *dynamicpb.Message) ([]byte, error) {
	text, err := protojson.MarshalOptions{UseProtoNames: true, Resolver: f.types}.Marshal(m)
	if err != nil {
		return nil, err
	}
	var compact bytes.Buffer // protojson varies its spaces on purpose
	err = json.Compact(&compact, text)
	return compact.Bytes(), err
}

func (f *nativeFormat) unmarshal(payload []byte) (*dynamicpb.Message, error) {
	m := dynamicpb.NewMessage(f.root)
	if err := (proto.UnmarshalOptions{RecursionLimit: MaxNesting, Resolver: f.types}).Unmarshal(payload, m); err != nil {
		return nil, err
	}
	return m, f.checkExpansion(m)
}

// checkExpansion adds up the names that JSON would repeat, and the payloads of Any, which are decoded once more at each level.
func (f *nativeFormat) checkExpansion(m *dynamicpb.Message) error {
	size := 0
	var field protoreflect.FieldDescriptor
	return protorange.Options{Resolver: f.types}.Range(m, func(at protopath.Values) error {
		switch last := at.Index(-1); last.Step.Kind() {
		case protopath.FieldAccessStep:
			field = last.Step.FieldDescriptor()
			size += len(field.TextName())
		case protopath.AnyExpandStep:
			at.Index(-2).Value.Message().Range(func(_ protoreflect.FieldDescriptor, v protoreflect.Value) bool {
				packed, _ := v.Interface().([]byte)
				size += len(packed)
				return true
			})
		}
		if number, ok := at.Index(-1).Value.Interface().(protoreflect.EnumNumber); ok {
			size += len(symbolOf(field, number))
		}
		switch {
		case at.Len() > 2*MaxNesting:
			return errTooDeep
		case size > MaxJSON:
			return errTooMuchJSON
		}
		return nil
	}, nil)
}

func symbolOf(field protoreflect.FieldDescriptor, number protoreflect.EnumNumber) protoreflect.Name {
	if field.IsMap() {
		field = field.MapValue()
	}
	if v := field.Enum().Values().ByNumber(number); v != nil {
		return v.Name()
	}
	return ""
}

func (f *nativeFormat) encode(text []byte) ([]byte, error) {
	m := dynamicpb.NewMessage(f.root)
	if err := (protojson.UnmarshalOptions{Resolver: f.types}).Unmarshal(text, m); err != nil {
		return nil, err
	}
	return proto.MarshalOptions{Deterministic: true}.MarshalAppend([]byte{}, m)
}
