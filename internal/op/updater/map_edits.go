package updater

import (
	"bytes"
	"slices"

	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/plan"
)

// EditMaps returns a function that gives each row in the state of an updater's timers its key after the edits. It
// returns plan.ErrRowDeleted for the rows of dropped maps.
func EditMaps(edits plan.MapEdits, keyColumns int) func(stored []byte) ([]byte, error) {
	newNames := map[string][]byte{} // encoded, by the encoded old ones; nil for a dropped map
	for _, name := range edits.Dropped {
		newNames[string(value.AppendKeyString(nil, name))] = nil
	}
	for old, name := range edits.Renamed { // order: the result is a map
		newNames[string(value.AppendKeyString(nil, old))] = value.AppendKeyString(nil, name)
	}
	return func(stored []byte) ([]byte, error) {
		_, row, err := splitMapRow(stored, keyColumns)
		if row == nil || err != nil {
			return stored, err
		}
		_, rest, err := value.ViewKey(row)
		if err != nil {
			return nil, err
		}
		name, isEdited := newNames[string(bytes.TrimSuffix(row, rest))]
		switch {
		case !isEdited:
			return stored, nil
		case name == nil:
			return nil, plan.ErrRowDeleted
		}
		return slices.Concat(bytes.TrimSuffix(stored, row), name, rest), nil
	}
}
