package declare

import (
	"bytes"
	"cmp"
	"encoding/json"
	"reflect"
	"slices"

	"geminga/pkg/cli/policies"
	"geminga/pkg/messaging/policy"
)

type object = map[string]any

// jsonSchema describes the format for editors. It is made from the types of document.go and from the table of policies.
func jsonSchema() []byte {
	root := schemaOf(reflect.TypeFor[document]())
	root["$schema"], root["title"] = "http://json-schema.org/draft-07/schema#", "A file of geminga apply"
	root["patternProperties"] = object{"^" + anchorsPrefix: object{"description": "holds YAML anchors, and declares nothing"}}
	definitions, levels := object{}, map[string]object{namespaceLevel: {}, topicLevel: {}}
	for _, k := range allKinds() {
		definitions[k.name] = k.schema()
		for level, properties := range levels {
			if k.existsAt(level) {
				properties[k.name] = reference(k.name)
			}
		}
	}
	for level, properties := range levels {
		definitions[level+"Policies"] = closed(properties)
	}
	definitions["scalar"] = object{"type": []string{"string", "number", "boolean"}}
	definitions[inherit] = object{"const": inherit, "description": "the policy must not be set at this level"}
	definitions[rawKey] = closed(object{rawKey: object{"description": "the value as the admin REST API has it"}})
	root["definitions"] = definitions
	var text bytes.Buffer
	encoder := json.NewEncoder(&text)
	encoder.SetIndent("", "  ")
	encoder.SetEscapeHTML(false)
	_ = encoder.Encode(root) // it has only texts, numbers, lists and maps
	return text.Bytes()
}

func reference(name string) object { return object{"$ref": "#/definitions/" + name} }

func closed(properties object) object {
	return object{"type": "object", "properties": properties, "additionalProperties": false}
}

func schemaOf(t reflect.Type) object {
	switch t.Kind() {
	case reflect.Pointer:
		return schemaOf(t.Elem())
	case reflect.Slice:
		return object{"type": "array", "items": schemaOf(t.Elem())}
	case reflect.Map:
		return object{"type": "object", "additionalProperties": schemaOf(t.Elem())}
	case reflect.Bool:
		return object{"type": "boolean"}
	case reflect.Int:
		return object{"type": "integer", "minimum": 0}
	case reflect.Struct:
		return schemaOfStruct(t)
	default:
		return object{"type": []string{"string", "number", "boolean"}} // each is taken as it is written
	}
}

func schemaOfStruct(t reflect.Type) object {
	properties, required := object{}, []string{}
	for name, f := range fieldsOf(t) {
		if level := f.Tag.Get("level"); level != "" {
			properties[name] = reference(level + "Policies")
			continue
		}
		field := schemaOf(f.Type)
		if doc := f.Tag.Get("doc"); doc != "" {
			field["description"] = doc
		}
		properties[name] = field
		if isRequired(f) {
			required = append(required, name)
		}
	}
	s := closed(properties)
	slices.Sort(required)
	if len(required) > 0 {
		s["required"] = required
	}
	return s
}

func (k *kind) schema() object {
	s := object{"description": cmp.Or(k.Help, k.Description)}
	if k.notation == nil {
		s["description"] = k.Description + "; written as in the admin REST API, or inherit"
		return s
	}
	forms := []object{reference(inherit), reference(rawKey)}
	if len(k.Parts) == 1 {
		forms = append(forms, schemaOfPart(k.Parts[0]))
	} else {
		forms = append(forms, reference("scalar"))
	}
	if k.Parts[0].Name != "" {
		parts := object{}
		for _, part := range k.Parts {
			parts[part.Name] = schemaOfPart(part)
		}
		forms = append(forms, closed(parts))
	}
	s["anyOf"] = forms
	return s
}

func schemaOfPart(p policy.Part) object {
	var words []string
	for _, o := range p.Options {
		words = append(words, o.Word)
	}
	switch p.Type {
	case policy.TypeChoice:
		return object{"enum": words}
	case policy.TypeSet:
		return object{"type": []string{"array", "string"}, "items": object{"enum": words}}
	default:
		return object{"type": []string{"string", "number", "boolean"}, "description": policies.FormOf(p)}
	}
}
