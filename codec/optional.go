package codec

// OptionalFields lists the fields that are null if a record does not have them. A run warns of one that no record has.
func (d *jsonDecoder[T]) OptionalFields() (names []string) {
	if d.err != nil || d.node.str == nil {
		return nil
	}
	for i, f := range d.node.str.fields {
		if f.node.null && !f.hidden {
			names = append(names, d.node.str.names[i])
		}
	}
	return names
}
