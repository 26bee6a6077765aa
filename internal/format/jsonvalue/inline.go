package jsonvalue

import "github.com/tridentd/tridentd/internal/format/jsonscan"

// AppendDocument appends the document that a field stands for: the text of a string, and any other value as it is. If
// array is set, a field that is an array holds such documents.
func AppendDocument(dst []byte, f jsonscan.Field, array bool) (_ []byte, err error) {
	if f.Kind == jsonscan.String {
		return jsonscan.Unescape(dst, f.Raw)
	}
	if f.Kind != jsonscan.Array || !array {
		return append(dst, f.Raw...), nil
	}
	dst = append(dst, '[')
	empty := len(dst)
	jsonscan.Elements(f.Raw, func(e jsonscan.Field) bool {
		if len(dst) > empty {
			dst = append(dst, ',')
		}
		dst, err = AppendDocument(dst, e, false)
		return err == nil
	})
	return append(dst, ']'), err
}
