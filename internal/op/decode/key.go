package decode

import (
	"fmt"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/compile/catalog"
	"github.com/tridentd/tridentd/internal/format/schemaid"
)

// Key decodes the needed fields of record keys.
type Key struct {
	Decoder catalog.Decoder  // nil if no field is needed
	Fields  []catalog.Target // named by their paths within the key
	keys    schemaid.Keys
}

// Decode fills row i from the key of a record. All fields of a null key are null.
func (k *Key) Decode(rec *batch.Record, i int) error {
	if rec.Key == nil {
		for _, f := range k.Fields {
			f.Column.SetNull(i)
		}
		return nil
	}
	key := k.keys.AsValue(rec)
	if err := k.Decoder.Decode(key, i); err != nil {
		if err = Tagged(k.Decoder, key, i, err); err != nil {
			return fmt.Errorf("key: %w", err)
		}
	}
	return nil
}
