package sinkport

import (
	"encoding/json"
	"fmt"

	"github.com/tridentd/tridentd/internal/format/jsonscan"
)

// TableKey is embedded in a built-in target whose records are rows that replace each other by some of their fields. Like
// Port, it adds nothing to the API.
type TableKey struct{ columns []string }

// NewTableKey returns the key with the given columns.
func NewTableKey(columns []string) TableKey { return TableKey{columns} }

func (k TableKey) keyColumns() []string { return k.columns }

// TableKeyOf returns the columns of a target's TableKey, or nil if it has none.
func TableKeyOf(target any) []string {
	if k, ok := target.(interface{ keyColumns() []string }); ok {
		return k.keyColumns()
	}
	return nil
}

// KeyObject returns a JSON object with only the key's fields of value.
func KeyObject(value []byte, key []string) ([]byte, error) {
	found := make([]jsonscan.Field, len(key))
	if err := jsonscan.New(key).Scan(value, found); err != nil {
		return nil, fmt.Errorf("the value is no JSON object with a key: %w", err)
	}
	object := map[string]json.RawMessage{}
	for i, f := range found {
		switch f.Kind {
		case jsonscan.Missing:
		case jsonscan.String:
			object[key[i]] = json.RawMessage(`"` + string(f.Raw) + `"`)
		default:
			object[key[i]] = f.Raw
		}
	}
	return json.Marshal(object) // it sorts the names
}
