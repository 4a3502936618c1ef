package protofile

import (
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"
)

// Message is one of the messages that a file defines.
type Message struct {
	Name string // with the package
	Path []int  // its index in the file, and in each message around it

	descriptor protoreflect.MessageDescriptor
}

// Messages returns them sorted by their paths. The entries of maps take an index, and are left out.
func (f *File) Messages() []Message { return appendMessages(nil, f.descriptor.Messages(), nil) }

func appendMessages(all []Message, list protoreflect.MessageDescriptors, outer []int) []Message {
	for i := range list.Len() {
		if m := list.Get(i); !m.IsMapEntry() {
			path := append(slices.Clip(outer), i)
			all = appendMessages(append(all, Message{string(m.FullName()), path, m}), m.Messages(), path)
		}
	}
	return all
}

// Message finds one by its name, with or without the package. The empty name stands for the first.
func (f *File) Message(name string) (Message, error) {
	for _, m := range f.Messages() {
		if name == "" || m.Name == name || m.Name == string(f.descriptor.Package())+"."+name {
			return m, nil
		}
	}
	if name == "" {
		return Message{}, errors.New("the file defines no message")
	}
	return Message{}, fmt.Errorf("the file has no message %.200q", name)
}

type native struct {
	Set     []byte `json:"fileDescriptorSet"`
	Message string `json:"rootMessageTypeName"`
	File    string `json:"rootFileDescriptorName"`
}

// Native returns the data of the message's PROTOBUF_NATIVE schema.
func (m Message) Native() []byte {
	file := m.descriptor.ParentFile()
	data, _ := json.Marshal(native{marshal(withImports(file)), m.Name, file.Path()}) // bytes and texts
	return data
}

// ToNative is Compile, File.Message and Message.Native.
func ToNative(path, source, message string, imports func(path string) (string, error)) ([]byte, error) {
	f, err := Compile(path, source, imports)
	if err != nil {
		return nil, err
	}
	m, err := f.Message(message)
	if err != nil {
		return nil, err
	}
	return m.Native(), nil
}

// FromNative is the reverse of Message.Native.
func FromNative(data []byte) (*File, Message, error) {
	var n native
	var set descriptorpb.FileDescriptorSet
	if json.Unmarshal(data, &n) != nil || (proto.UnmarshalOptions{RecursionLimit: maxNesting}).Unmarshal(n.Set, &set) != nil {
		return nil, Message{}, errors.New("it is no PROTOBUF_NATIVE schema")
	}
	sources := map[string]string{}
	for _, file := range set.File {
		sources[file.GetName()] = base64.StdEncoding.EncodeToString(marshal(file))
	}
	f, err := Compile(n.File, sources[n.File], Among(sources))
	if err != nil {
		return nil, Message{}, err
	}
	m, err := f.Message(n.Message)
	return f, m, err
}

// Among supplies imports from a map by their paths.
func Among(sources map[string]string) func(string) (string, error) {
	return func(path string) (string, error) {
		if source, ok := sources[path]; ok {
			return source, nil
		}
		return "", ErrNoImport
	}
}
