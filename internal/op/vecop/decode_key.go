package vecop

import (
	"fmt"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/compile/catalog"
	"github.com/tridentd/tridentd/internal/format/schemaid"
)

// keyInput decodes the needed fields of record keys.
type keyInput struct {
	decoder catalog.Decoder  // nil if no field is needed
	fields  []catalog.Target // named by their paths within the key
	keys    schemaid.Keys
}

// decode fills row i from the key of a record. All fields of a null key are null.
func (k *keyInput) decode(rec *batch.Record, i int) error {
	if rec.Key == nil {
		for _, f := range k.fields {
			f.Column.SetNull(i)
		}
		return nil
	}
	key := k.keys.AsValue(rec)
	if err := k.decoder.Decode(key, i); err != nil {
		if err = decodeTagged(k.decoder, key, i, err); err != nil {
			return fmt.Errorf("key: %w", err)
		}
	}
	return nil
}
