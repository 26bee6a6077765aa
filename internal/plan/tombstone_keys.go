package plan

// A table in SQL can take the primary key of a tombstone from the record's key only if all its records are keyed that
// way. It therefore checks each record.

// CheckedKeys is in the definition of a source whose record keys are compared with their primary keys. The
// plan's text does not show it.
var CheckedKeys = Setting{Name: "record keys", Value: "checked", Optional: true}

// DeclaredKeys names the setting that takes the place of CheckedKeys if an option says what tombstones do.
const DeclaredKeys = "tombstone_keys"

// ChecksKeys reports whether a source has the setting CheckedKeys.
func ChecksKeys(source Part) bool { return source.Setting(CheckedKeys.Name) != "" }

// RecordKeysState returns the name of the engine's state that holds what the checks of a table have found.
func RecordKeysState(table string) string { return "_record_keys." + table }
