package schema

import (
	"encoding/json"
	"fmt"
	"strings"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/descriptorpb"

	"geminga/pkg/messaging/policy"
)

// A history is schemas that clients bring to one topic, one after the other.
type history struct {
	name       string
	strategies []policy.SchemaStrategy
	schemas    []Schema
}

// text makes a schema of JSON that is written with single quotes.
func text(t Type, s string) Schema {
	return Schema{Type: t, Data: []byte(strings.ReplaceAll(s, "'", `"`))}
}

// rec writes a record. A name or a type may be followed by more attributes; a field is its name, a space and its type.
func rec(name string, fields ...string) string {
	list := make([]string, len(fields))
	for i, f := range fields {
		name, typ, _ := strings.Cut(f, " ")
		list[i] = fmt.Sprintf("{'name':'%s','type':%s}", name, typ)
	}
	return named("record", name, "'fields':["+strings.Join(list, ",")+"]")
}

func named(kind, name, rest string) string {
	if short, more, ok := strings.Cut(name, ","); ok {
		name, rest = short, more+","+rest
	}
	return fmt.Sprintf("{'type':'%s','name':'%s',%s}", kind, name, rest)
}

func enum(name, symbols string) string   { return named("enum", name, "'symbols':["+symbols+"]") }
func fixed(name string, size int) string { return named("fixed", name, fmt.Sprint("'size':", size)) }
func array(of string) string             { return "{'type':'array','items':" + of + "}" }
func mapOf(of string) string             { return "{'type':'map','values':" + of + "}" }
func union(of ...string) string          { return "[" + strings.Join(of, ",") + "]" }
func user(fields ...string) Schema       { return text(Avro, rec("R", fields...)) }

func pair(key, value Schema) Schema {
	inner, _ := json.Marshal(value.Properties)
	if value.Properties == nil {
		inner = []byte("{}")
	}
	return Schema{KeyValue, JoinKeyValue(key.Data, value.Data), map[string]string{
		"key.schema.type": key.Type.String(), "value.schema.type": value.Type.String(), "value.schema.properties": string(inner),
	}}
}

func native(file, root string, field descriptorpb.FieldDescriptorProto_Type) Schema {
	set, _ := proto.Marshal(&descriptorpb.FileDescriptorSet{File: []*descriptorpb.FileDescriptorProto{{
		Name: new("a.proto"), Package: new("p"),
		MessageType: []*descriptorpb.DescriptorProto{{Name: new("B")}, {
			Name: new("A"), NestedType: []*descriptorpb.DescriptorProto{{Name: new("In")}},
			Field: []*descriptorpb.FieldDescriptorProto{{Name: new("f"), Number: new(int32(1)), Type: &field}},
		}},
	}}})
	data, _ := json.Marshal(map[string]any{"fileDescriptorSet": set, "rootMessageTypeName": root, "rootFileDescriptorName": file})
	return Schema{Type: ProtobufNative, Data: data}
}

var (
	oneWay     = []policy.SchemaStrategy{policy.SchemaBackward}
	bothWays   = []policy.SchemaStrategy{policy.SchemaBackward, policy.SchemaForward}
	strategies = policy.SchemaStrategies()[1:]
)

func validityCases() (all []history) {
	add := func(name string, s Schema) { all = append(all, history{"valid " + name, oneWay, []Schema{s}}) }
	for _, s := range []string{
		"", "{", "{}", "null", "1", "'int'", "'X'", "['null','int']", "{'type':'object'}", "{'type':'any'}",
		array("'int'"), rec("R") + " x",
		rec("R") + "\n", "/* c */" + rec("R,'doc':'\\'//'"), "// c\n" + rec("R"), "{'type':'array'}", rec("a-b"), rec("R", "a 'X'"),
		"{'type':'object','id':'a','properties':{'a':{'type':'integer'}}}",
	} {
		for _, t := range []Type{Avro, JSON, Protobuf} {
			add(fmt.Sprintf("%s %q", t, s), text(t, s))
		}
	}
	for _, s := range []string{
		rec("A$B"), rec("$A"), rec("a.Outer$.B"), rec("Größe"), rec("1A"), rec(""), rec("a.1.B"), rec("a..B"), rec(".B"),
		rec("a."), rec("int"),
		rec("a.int"), rec("record"), rec("A,'namespace':'my-app'"), rec("A,'namespace':''"), rec("A,'namespace':null"),
		rec("A,'namespace':'a.'"),
		rec("a.A,'namespace':'my-app'"), rec("A,'aliases':['a-b']"), rec("A,'aliases':'B'"), rec("A,'aliases':[1]"),
		rec("A,'aliases':null"),
		rec("A,'doc':1"), rec("A,'doc':null"), rec("R"), rec("A", "a$ 'int'"), rec("A", "a-b 'int'"), rec("A", "a.b 'int'"),
		rec("A", "a 'int'", "a 'int'"),
		rec("A", "a 'B'", "b "+rec("B")), rec("A", "a "+rec("B"), "b "+rec("B")),
		rec("A", "a "+enum("E", "'X'"), "b "+enum("E", "'X'")),
		rec("A", "a "+fixed("F", 1), "b "+fixed("F", 2)), rec("A", "a "+fixed("F", 1), "b "+fixed("F", 1)),
		rec("n.A", "a ['null','R']"), rec("n.A", "a ['null','A']"),
		"'R'", "{'type':'R'}", "{'type':{'type':'int'}}", "{'type':['null','int']}", "{'type':'record','name':'A'}",
		"{'type':'error','name':'A','fields':[]}",
		"{'type':'map'}", "'array','items':'int'", "null", "[]", "['int']", "['int','int']", "['int',['long']]", "['R','R']",
		union(array("'int'"), array("'long'")),
		"['long',{'type':'long','logicalType':'timestamp-millis'}]", enum("E", ""), enum("E", "'A','A'"), enum("E", "'a b'"),
		enum("E", "1"), enum("E", "'A$'"),
		enum("E,'default':'B'", "'A'"), enum("E,'default':null", "'A'"), enum("E,'default':1", "'A'"), fixed("F", 0), fixed("F", -1),
		named("fixed", "F", "'size':'4'"),
		"{'type':'bytes','logicalType':'decimal'}", "{'type':'string','logicalType':'date'}", "{'type':'int','logicalType':1}",
		"{'type':'int','x':null}",
		"'int','order':'IGNORE'", "'int','order':'up'", "'int','aliases':['a-b']", "'int','default':null",
		"['null','string'],'default':'x'",
		"'float','default':'NaN'", "'float','default':'x'", "'float','default':''", "'float','default':NaN", "'int','type':'long'",
	} {
		add(s, user("f "+s))
	}
	for t := String; t <= External; t++ {
		add(t.String(), Schema{Type: t})
		add(t.String()+" null", text(t, "null"))
	}
	for _, root := range []string{"p.A", "p.A.In", "A", "p.C", ""} {
		add("root message "+root, native("a.proto", root, 5))
	}
	add("missing root file", native("b.proto", "p.A", 5))
	add("pair with a malformed value", pair(user(), text(Avro, "{")))
	add("pair with data in a primitive", pair(text(Int8, "x"), user()))
	add("pair in a pair", pair(user(), pair(Schema{Type: String}, user())))
	for _, data := range []string{
		"\x00\x00\x00\x00\x00\x00\x00\x00", "\xff\xff\xff\xff\xff\xff\xff\xff", "\x00\x00\x00\x00", "\x00\x00\x00\x09abcd",
	} {
		add(fmt.Sprintf("pair %x", data), text(KeyValue, data))
	}
	return all
}

// changeCases changes the type of one field, from each type of a group to each later one.
func changeCases() (all []history) {
	a, b := "a 'int'", "b 'string'"
	decimal := "{'type':'bytes','logicalType':'decimal','precision':"
	for _, group := range [][]string{
		{"'null'", "'boolean'", "'int'", "'long'", "'float'", "'double'", "'bytes'", "'string'"},
		{"'int'", "['null','int']", "['int','null']", "['null','float']", "['int','long']", "['int']", "[]"},
		{array("'int'"), array("'long'"), mapOf("'int'"), mapOf("['long','null']")},
		{enum("E", "'A'"), enum("E", "'A','B'"), enum("E", "'B','A'"), enum("E,'default':'A'", "'A'"), "'string'"},
		{enum("E", "'A'"), enum("n.E", "'A'"), enum("G", "'A'"), enum("G,'aliases':['E']", "'A'"), enum("n.G,'aliases':['E']", "'A'")},
		{
			union("'null'", enum("E", "'A'")), union("'null'", enum("n.E", "'A'")), union("'null'", enum("n.E", "'A','B'")),
			union(enum("n.E", "'A'"), "'null'"),
		},
		{fixed("F", 1), fixed("F", 2), fixed("n.F", 1), fixed("G", 1), fixed("G,'aliases':['F']", 1), "'bytes'"},
		{union("'null'", fixed("F", 1)), union("'null'", fixed("n.F", 1)), union("'null'", fixed("F", 2))},
		{"'bytes'", decimal + "4}", decimal + "5,'scale':2}"},
		{"'long'", "{'type':'long'}", "{'type':'long','logicalType':'timestamp-millis'}", "{'type':'int','logicalType':'date'}"},
		{"'string'", "{'type':'string','avro.java.string':'String'}", "{'type':'string','doc':'d'}"},
		{rec("A", a), rec("B", a), rec("n.A", a), rec("A", a, b), rec("A", b, a), rec("A", "a 'long'")},
		{
			rec("A", a), rec("A", "c 'int','aliases':['a']"), rec("B", "c 'int','aliases':['a']"),
			rec("B,'aliases':['A']", "c 'int','aliases':['a']"), rec("A", a, "c 'int'"),
		},
		{
			union(rec("A", a), rec("B", b)), union(rec("D", b), rec("C", a)), union(rec("n.B", b), rec("n.A", a)),
			union(rec("B", a), rec("A", b)), rec("C", b),
		},
		{rec("L", "n ['null','L']"), rec("M", "n ['null','M']"), rec("L", "n ['null','L']", a), rec("L", "n ['null','R']")},
		{"'int'", "'int','doc':'d'", "'int','aliases':['g']", "'int','order':'ascending'", "'int','order':'ignore'"},
		{"'int','x':1,'y':{'a':1,'b':2}", " 'int' , 'y':{'b':2,'a':1},'x':1", "'int','x':2"},
		{"'double'", "'double','default':1", "'double','default':1.0", "'double','default':1.00", "'double','default':'1'"},
		{rec("n.A"), rec("A,'namespace':'n'"), rec("n.A,'doc':'d'"), rec("n.A,'aliases':['B']"), rec("n.A,'x':1")},
		{rec("A$B", a), rec("A$B,'doc':'d'", a), rec("A$B", "a 'long'")},
	} {
		for i, from := range group {
			for _, to := range group[i+1:] {
				all = append(all, history{"change " + from + " to " + to, bothWays, []Schema{user("f " + from), user("f " + to)}})
			}
		}
	}
	return all
}

// defaultCases adds a field with a default, which may not fit its type.
func defaultCases() (all []history) {
	for _, t := range []string{
		"'null'", "'boolean'", "'int'", "'long'", "'double'", "'string'", "'bytes'", "['null','string']",
		"['int','null']", enum("E", "'A'"),
		fixed("F", 2), array("'int'"), mapOf("'int'"), rec("A", "a 'int'"), rec("A", "a 'int','default':1"),
		union(array("'int'"), enum("E", "'A'")),
	} {
		for _, value := range []string{"null", "true", "1", "1.0", "3000000000", "'A'", "'1'", "[]", "[1]", "{}", "{'a':1}"} {
			all = append(all, history{"default " + value + " of " + t, oneWay, []Schema{user(), user("f " + t + ",'default':" + value)}})
		}
	}
	return all
}

func strategyCases() (all []history) {
	add := func(name string, schemas ...Schema) { all = append(all, history{name, strategies, schemas}) }
	none, optional, required, other := rec("R"), rec("R", "a 'int','default':0"), rec("R", "a 'int'"), rec("R",
		"a 'string','default':''")
	str, number := Schema{Type: String}, Schema{Type: Int32}
	for _, t := range []Type{Avro, JSON, Protobuf, KeyValue} {
		of := func(s string) Schema {
			if t == KeyValue {
				return pair(str, text(Avro, s))
			}
			return text(t, s)
		}
		add(t.String()+" same", of(none), of(none))
		add(t.String()+" other white space", of(none), of(" "+none))
		add(t.String()+" field added", of(none), of(required))
		add(t.String()+" field removed", of(required), of(none))
		add(t.String()+" field added in two steps", of(none), of(optional), of(required))
		add(t.String()+" field removed in two steps", of(required), of(optional), of(none))
		add(t.String()+" field back with another type", of(optional), of(none), of(other))
		add(t.String()+" first version again", of(required), of(optional), of(none), of(required))
		add(t.String()+" malformed", of(none), of("{"))
	}
	oldForm := func(id string) Schema { return text(JSON, "{'type':'object','id':'"+id+"','properties':{}}") }
	add("old form with another id", oldForm("a"), oldForm("b"))
	add("old form then Avro form", oldForm("a"), text(JSON, required))
	add("Avro form then old form", text(JSON, required), oldForm("a"))
	add("AVRO then JSON", user(), text(JSON, none))
	add("AVRO then STRING", user(), str)
	add("STRING then AVRO", str, user())
	add("STRING then INT32", str, number)
	add("STRING of Java and Python", str, text(String, "null"))
	add("STRING with properties", str, Schema{Type: String, Properties: map[string]string{"__charset": "UTF-16"}})
	// Not under the transitive strategies: Pulsar's check of this type may never end there.
	all = append(all, history{"EXTERNAL then STRING", []policy.SchemaStrategy{policy.SchemaAlwaysCompatible, policy.SchemaFull}, []Schema{{Type: External}, str}})
	add("key changed", pair(user(), str), pair(user("a 'int'"), str))
	add("type of the key changed", pair(str, user()), pair(number, user("a 'int','default':0")))
	add("primitive key and value swapped", pair(str, number), pair(number, str))
	add("pair in a pair changed", pair(str, pair(str, user())), pair(str, pair(str, user("a 'int'"))))
	add("native field changed", native("a.proto", "p.A", 5), native("a.proto", "p.A", 9))
	add("native root changed", native("a.proto", "p.A", 5), native("a.proto", "p.B", 5))
	add("invalid default twice", user("a 'string','default':null"), user("a 'string','default':null"))
	add("invalid default kept", user("a 'string','default':null"), user("a 'string','default':null", "b 'int','default':1"))
	return all
}
