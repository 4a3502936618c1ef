package schema

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/descriptorpb"
)

// rootMessage checks the data of a ProtobufNative schema and returns the full name of its root message.
func rootMessage(data []byte) (string, error) {
	var native struct {
		Set     []byte `json:"fileDescriptorSet"`
		Message string `json:"rootMessageTypeName"`
		File    string `json:"rootFileDescriptorName"`
	}
	if err := json.Unmarshal(data, &native); err != nil {
		return "", err
	}
	var set descriptorpb.FileDescriptorSet
	if err := (proto.UnmarshalOptions{RecursionLimit: maxNesting}).Unmarshal(native.Set, &set); err != nil {
		return "", fmt.Errorf("fileDescriptorSet: %w", err)
	}
	i := slices.IndexFunc(set.File, func(f *descriptorpb.FileDescriptorProto) bool { return f.GetName() == native.File })
	if i < 0 {
		return "", fmt.Errorf("fileDescriptorSet has no file %.200q", native.File)
	}
	file := set.File[i]
	path, messages := strings.TrimPrefix(native.Message, file.GetPackage()+"."), file.MessageType
	for name := range strings.SplitSeq(path, ".") {
		i := slices.IndexFunc(messages, func(m *descriptorpb.DescriptorProto) bool { return m.GetName() == name })
		if i < 0 {
			return "", fmt.Errorf("the file %.200q has no message %.200q", native.File, native.Message)
		}
		messages = messages[i].NestedType
	}
	return strings.TrimPrefix(file.GetPackage()+"."+path, "."), nil
}

// RootMessage returns the full name of the message of a valid ProtobufNative schema, and "" for any other.
func (s Schema) RootMessage() (name string) {
	if s.Type == ProtobufNative {
		name, _ = rootMessage(s.Data)
	}
	return name
}
