package plan

import (
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/state"
)

// A delta of a Table begins with one of these bytes. After TableSets comes the row.
const (
	TableRemoves = iota
	TableSets
)

// CaptureExchanges is the number of exchanges of a table that follows a database's change events. Package cdc describes
// them, and the case in which it adds another.
const CaptureExchanges = 4

// KeylessExchanges is the number of exchanges of a table without a key.
const KeylessExchanges = 3

// StampsState returns the name of the engine's state that holds the timestamps of a table's rows. See package stamps.
func StampsState(table string) string { return "_stamps." + table }

// EngineStatesOf names the engine's own states that a table can have. They are dropped, renamed and filled with it.
func EngineStatesOf(table string) []string {
	return []string{RecordKeysState(table), StampsState(table)}
}

// Table returns the Fold of a table of latest rows, in which the last delta of each key replaces its row.
func Table(name string, schema state.Schema) *Exchange {
	return &Exchange{Name: name, FormatKey: value.KeyText, Kind: &Fold{
		Merge: func(dst, _, b []byte) ([]byte, error) { return append(dst, b...), nil },
		State: &State{Schema: schema, Overwrites: true, Update: func(dst, _, delta []byte) ([]byte, bool, error) {
			if delta[0] == TableRemoves {
				return nil, false, nil
			}
			return append(dst, delta[1:]...), true, nil
		}},
	}}
}
