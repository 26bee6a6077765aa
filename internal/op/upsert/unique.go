package upsert

import (
	"fmt"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/value"
)

// hasSeveralRows reports whether the current key has more than one row with an identity.
func (o *Operator) hasSeveralRows() bool {
	var rows int64
	for e := range o.identified.All() {
		rows += e.Count
		if rows > 1 {
			return true
		}
	}
	return false
}

func (o *Operator) repeatedKeyError(key []byte) error {
	cause := fmt.Errorf("two rows of its stream have the key %s, and its destination can hold only one", value.KeyText(key))
	remedy := phrase.Of("give the sink a key that is unique in the stream; or %s on it, to write the row with the latest "+
		"window, or with the greatest table key or group", phrase.Set(phrase.Option("changes", "upsert")))
	return phrase.NewError(batch.Permanent, batch.CodeBadRecord, "sink "+o.UniqueFor, cause, remedy)
}
