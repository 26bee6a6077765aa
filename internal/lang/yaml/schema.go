package yaml

import (
	"encoding/json"

	"github.com/tridentd/tridentd/internal/lang/setting"
)

// Schema returns the JSON Schema of pipeline files, for editors. It covers only structure; Parse checks names, types
// and expressions.
func Schema() []byte {
	s := schemaOf(grammar())
	s["$schema"] = "https://json-schema.org/draft/2020-12/schema"
	s["title"] = "tridentd pipeline"
	b, err := json.MarshalIndent(s, "", "  ") // the keys of maps are written in order
	if err != nil {
		panic("yaml: the schema can't be written: " + err.Error())
	}
	return append(b, '\n')
}

type object = map[string]any

// variable matches a value that is, or holds, a variable of the environment.
var variable = object{"type": "string", "pattern": `\$\{`}

func schemaOf(f *setting.Field) object {
	s := shapeOf(f)
	if f.Doc != "" {
		s["description"] = f.Doc
	}
	return s
}

func shapeOf(f *setting.Field) object {
	switch f.Kind {
	case setting.Object:
		return objectSchema(f)
	case setting.Map:
		return object{
			"type": "object", "minProperties": 1, "propertyNames": object{"pattern": namePattern(f.Keys)},
			"additionalProperties": schemaOf(f.Item),
		}
	case setting.List:
		item := schemaOf(f.Item)
		array := object{"type": "array", "minItems": 1, "items": item}
		if f.Item.Kind == setting.Object {
			return array
		}
		return object{"anyOf": []any{array, item}}
	case setting.Enum:
		choices := []any{object{"enum": f.Enum}, variable}
		if f.EnumOr != nil {
			choices = append(choices, schemaOf(f.EnumOr))
		}
		return object{"anyOf": choices}
	case setting.Int:
		choices := []any{object{"type": "integer", "minimum": f.Min}, variable}
		if f.EnumOr != nil {
			choices = append(choices, schemaOf(f.EnumOr))
		}
		return object{"anyOf": choices}
	case setting.Bool:
		return object{"anyOf": []any{object{"type": "boolean"}, variable}}
	case setting.Duration:
		return object{
			"anyOf": []any{object{"type": "string", "pattern": `^([0-9.]+d)?([0-9.]+(ns|us|µs|ms|s|m|h))*$`}, variable},
		}
	case setting.Size:
		return object{
			"anyOf": []any{object{
				"type": "integer", "minimum": f.Min,
			}, object{"type": "string", "pattern": `^[0-9]+ *([KMG]iB|[kKMG]?B)?$`}, variable},
		}
	case setting.Share:
		return object{
			"anyOf": []any{object{
				"type": "number", "exclusiveMinimum": 0, "maximum": 1,
			}, object{"type": "string", "pattern": `^[0-9.]+ *%?$`}, variable},
		}
	case setting.Name, setting.FieldName, setting.FieldRef:
		return object{"anyOf": []any{object{"type": "string", "pattern": namePattern(f.Kind)}, variable}}
	case setting.Expr:
		return object{"type": []string{"string", "boolean", "number"}}
	case setting.Aggregate:
		return object{"type": "string", "pattern": `\(.*\)`}
	case setting.String:
		return object{"type": []string{"string", "number", "boolean"}}
	case setting.Data:
		return object{}
	}
	panic("yaml: a field of no kind")
}

func namePattern(k setting.Kind) string {
	if k == setting.FieldRef {
		return "."
	}
	if k == setting.FieldName {
		return "^[A-Za-z_][A-Za-z0-9_]*$"
	}
	return "^[A-Za-z0-9][A-Za-z0-9_-]*$"
}

func objectSchema(f *setting.Field) object {
	props := object{}
	var required []string
	var operators []any
	for _, c := range f.Fields {
		props[c.Name] = schemaOf(c)
		switch {
		case c.Operator:
			operators = append(operators, object{"required": []string{c.Name}})
		case c.Required:
			required = append(required, c.Name)
		}
	}
	s := object{"type": "object", "properties": props, "additionalProperties": false}
	if len(required) > 0 {
		s["required"] = required
	}
	if len(operators) > 0 {
		s["oneOf"] = operators
	}
	return s
}
