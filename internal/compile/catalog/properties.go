package catalog

import (
	"strings"

	"github.com/tridentd/tridentd/internal/base/types"
)

// Topic is the property that holds the topic of a record, or the path of its file.
const Topic = "_topic"

// Properties are the fields that every record has besides those of its value. Steps neither drop nor replace them.
var Properties = []struct {
	types.Field
	Doc string // for the reference, in Markdown
}{
	{types.Field{Name: RecordKey, Type: types.Bytes}, "the record key, or null. With `decode_key`, its fields are `_key.NAME`"},
	{types.Field{Name: Topic, Type: types.String.NotNull()}, "the topic, or the file path as given"},
	{types.Field{Name: "_partition", Type: types.Int.NotNull()}, "the partition; 0 for a file"},
	{types.Field{Name: "_offset", Type: types.Int.NotNull()}, "the offset; a file's records are numbered from 0"},
	{types.Field{Name: "_timestamp", Type: types.Time}, "the record timestamp, or null"},
	{
		types.Field{Name: headers + ".NAME", Type: types.Bytes},
		"the last header with that name, or null. " +
			"For names with characters other than letters, digits and `_`, write `_headers[\"trace-id\"]`.",
	},
}

const (
	headers = "_headers"
	// RecordKey is the property that holds the key of a record.
	RecordKey = "_key"
	// KeyPrefix leads the names of the fields of a decoded key.
	KeyPrefix = "_key."
)

// KeyPath returns the field of the decoded key that a property refers to.
func KeyPath(property string) (path string, ok bool) { return strings.CutPrefix(property, KeyPrefix) }

// HeaderOf returns the record header that a property refers to.
func HeaderOf(property string) (header string, ok bool) {
	return strings.CutPrefix(property, headers+".")
}

// IsProperty reports whether a name is reserved for a record property.
func IsProperty(name string) bool {
	if _, ok := HeaderOf(name); ok || name == headers || strings.HasPrefix(name, KeyPrefix) {
		return true
	}
	for _, p := range Properties {
		if p.Name == name {
			return true
		}
	}
	return false
}

// DataPrefix leads the name by which a pipeline reads a field that a record property hides, as in "_value._offset".
const DataPrefix = "_value."

// DataName returns the name that a source's field has in the data. Only a hidden field has another one.
func DataName(field string) string {
	if name, ok := strings.CutPrefix(field, DataPrefix); ok && IsProperty(name) {
		return name
	}
	return field
}
