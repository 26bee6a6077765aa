package agg

// Kinds returns a byte for each cell. Two cells can be merged only if theirs are equal. It is for this module's own use.
func Kinds(cells []byte) (kinds []byte, err error) {
	err = eachCell(cells, func(t tag, _ []byte) error {
		kinds = append(kinds, byte(t))
		return nil
	})
	if err != nil {
		return nil, err
	}
	return kinds, nil
}
