package pgsource

import "slices"

// ownTables are the tables that sinks and journals create.
var ownTables = []string{
	"tridentd_sinks", "tridentd_keys", "tridentd_journals", "tridentd_journal_writes", "tridentd_journal_images",
}

// IsOwnTable reports whether pipelines keep their records in tables of a name. Reading one would make each batch cause
// another.
func IsOwnTable(name string) bool { return slices.Contains(ownTables, name) }
