package protofile

import (
	"slices"
	"strings"

	"github.com/bufbuild/protocompile/parser"
	"github.com/bufbuild/protocompile/reporter"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protopath"
	"google.golang.org/protobuf/reflect/protorange"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"
)

// Confluent's registry parses a text without linking its options, and its clients and converters print texts that protoc refuses.
// Such a text is repaired as a descriptor. A repair never changes how a message is encoded.

// leniency says how much of a text is repaired. A text is compiled with the least that works, so that a valid one keeps its identity.
type leniency int

const (
	strict leniency = iota
	// repairing adds a missing import of Confluent's options, and takes a map that is printed as a nested message with the option
	// map_entry.
	repairing
	// withoutCustomOptions also leaves out all custom options, for a text that uses some without importing their definitions.
	withoutCustomOptions
)

func parseLeniently(path, source string, how leniency) (*descriptorpb.FileDescriptorProto, error) {
	handler := reporter.NewHandler(nil)
	tree, err := parser.Parse(path, strings.NewReader(source), handler)
	if err != nil {
		return nil, err
	}
	const validate = false // that would refuse map_entry; Compile checks the finished descriptor
	result, err := parser.ResultFromAST(tree, validate, handler)
	if err != nil {
		return nil, err
	}
	file := result.FileDescriptorProto()
	repairMaps(file.MessageType)
	usesMeta := false
	editOptions(file, func(option *descriptorpb.UninterpretedOption) (keep bool) {
		name := option.GetName()[0]
		if name.GetIsExtension() && how == withoutCustomOptions {
			return false
		}
		usesMeta = usesMeta || name.GetIsExtension() && strings.HasPrefix(strings.TrimPrefix(name.GetNamePart(), "."), "confluent.")
		return true
	})
	if usesMeta && !slices.Contains(file.Dependency, metaPath) {
		file.Dependency = append(file.Dependency, metaPath)
	}
	return file, nil
}

// editOptions removes the options for which keep returns false, wherever they are in the file.
func editOptions(file *descriptorpb.FileDescriptorProto, keep func(*descriptorpb.UninterpretedOption) bool) {
	type hasOptions interface {
		proto.Message
		GetUninterpretedOption() []*descriptorpb.UninterpretedOption
	}
	var all []hasOptions
	_ = protorange.Range(file.ProtoReflect(), func(at protopath.Values) error { // the function returns no error
		if m, ok := at.Index(-1).Value.Interface().(interface{ Interface() proto.Message }); ok {
			if options, ok := m.Interface().(hasOptions); ok {
				all = append(all, options)
			}
		}
		return nil
	})
	for _, options := range all {
		given := options.GetUninterpretedOption()
		m := options.ProtoReflect()
		field := m.Descriptor().Fields().ByName("uninterpreted_option")
		m.Clear(field)
		for _, option := range given {
			if keep(option) {
				m.Mutable(field).List().Append(protoreflect.ValueOfMessage(option.ProtoReflect()))
			}
		}
	}
}

// repairMaps makes a real map of each nested message that has the option map_entry and looks like one. Any other loses the option.
func repairMaps(messages []*descriptorpb.DescriptorProto) {
	for _, parent := range messages {
		for _, nested := range parent.NestedType {
			if takeMapEntryOption(nested) {
				makeMap(parent, nested)
			}
		}
		takeMapEntryOption(parent)
		repairMaps(parent.NestedType)
	}
}

// takeMapEntryOption removes the option as it was written, and reports whether it was true.
func takeMapEntryOption(m *descriptorpb.DescriptorProto) (isSet bool) {
	if m.Options == nil {
		return false
	}
	m.Options.UninterpretedOption = slices.DeleteFunc(m.Options.UninterpretedOption, func(o *descriptorpb.UninterpretedOption) bool {
		found := !o.GetName()[0].GetIsExtension() && o.GetName()[0].GetNamePart() == "map_entry"
		isSet = isSet || found && o.GetIdentifierValue() == "true"
		return found
	})
	return isSet
}

// makeMap turns an entry into what protoc would have made for the one field that uses it. That includes its name: Confluent's Java
// client 7.6 calls the entry of the field "more" moreEntry, and a later client prints the same file with a real map.
func makeMap(parent, entry *descriptorpb.DescriptorProto) {
	f := entry.Field
	if len(f) != 2 || f[0].GetName() != "key" || f[0].GetNumber() != 1 || f[1].GetName() != "value" || f[1].GetNumber() != 2 {
		return
	}
	users := slices.DeleteFunc(slices.Clone(parent.Field), func(field *descriptorpb.FieldDescriptorProto) bool {
		return !strings.HasSuffix("."+field.GetTypeName(), "."+entry.GetName())
	})
	if len(users) != 1 || users[0].GetLabel() != descriptorpb.FieldDescriptorProto_LABEL_REPEATED {
		return
	}
	name := defaultJSONName("_"+users[0].GetName()) + "Entry"
	entry.Name, users[0].TypeName = &name, new(name)
	entry.Options.MapEntry, entry.OneofDecl = new(true), nil
	for _, field := range f { // proto3's optional is printed for them, and has no place in a map
		field.Proto3Optional, field.OneofIndex = nil, nil
	}
}
