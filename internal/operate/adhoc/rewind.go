package adhoc

import (
	"context"

	"github.com/tridentd/tridentd/internal/runtime/query"
	"github.com/tridentd/tridentd/pebblestate"
)

// Rewind returns the snapshot that the statement reads in place of snap while one of its tables is suspended.
func (e *Engine) Rewind(ctx context.Context, snap *pebblestate.Snapshot, p *Prepared) (_ query.Rewound, err error) {
	defer guard(&err)
	q, err := e.current(ctx, snap, p) // the version that p was prepared for may have had other tables
	if err != nil {
		return query.Rewound{}, err
	}
	tables := make([]*query.Table, 0, 4)
	for _, t := range q.tables {
		tables = append(tables, t.Stored)
	}
	return query.RewindTables(snap, tables...), nil
}
