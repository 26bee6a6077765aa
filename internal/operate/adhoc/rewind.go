package adhoc

import (
	"github.com/tridentd/tridentd/internal/runtime/query"
	"github.com/tridentd/tridentd/pebblestate"
)

// Rewind returns the snapshot that the statement reads in place of snap while one of its tables is suspended.
func (p *Prepared) Rewind(snap *pebblestate.Snapshot) query.Rewound {
	tables := make([]*query.Table, 0, 4)
	for _, t := range p.compiled.Load().tables {
		tables = append(tables, t.Stored)
	}
	return query.RewindTables(snap, tables...)
}
