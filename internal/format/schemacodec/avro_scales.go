package schemacodec

// NoScale is the scale of a field that holds strings or plain bytes.
const NoScale = -1

// Scales returns the scale of each decimal in the schema, by the path of its field. Avro's resolution ignores logical
// types, so it also reads strings and bytes as decimals. Those fields have NoScale. The elements of an array or a map
// have the path of their field.
func (s *AvroSchema) Scales() map[string]int {
	scales := map[string]int{}
	s.root.addScales(scales, "", map[*avroType]bool{})
	return scales
}

// addScales adds the fields at and below path. enclosing has the records around t, which may refer to themselves.
func (t *avroType) addScales(scales map[string]int, path string, enclosing map[*avroType]bool) {
	name := path
	if name == "" {
		name = wholeValue
	}
	_, known := scales[name]
	switch {
	case t.logical == logicalDecimal:
		scales[name] = t.scale
	case !known && (t.kind == avroString || t.kind == avroBytes || t.kind == avroFixed):
		scales[name] = NoScale
	case t.of != nil:
		t.of.addScales(scales, path, enclosing)
	case t.kind == avroUnion:
		for _, option := range t.options {
			option.addScales(scales, path, enclosing)
		}
	case t.kind == avroRecord && !enclosing[t]:
		enclosing[t] = true
		if path != "" {
			path += "."
		}
		for _, f := range t.fields {
			f.typ.addScales(scales, path+f.name, enclosing)
		}
		delete(enclosing, t)
	}
}
