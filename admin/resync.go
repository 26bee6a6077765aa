package admin

import (
	"context"

	"github.com/tridentd/tridentd/internal/operate/datadir"
)

// Resync makes the next run of a stopped pipeline copy the named tables of engine.Replicate again, or all of them if
// none is named. It repairs batch.CodeChangesMissed. The copy replaces the stored rows in one batch, so later states
// and sinks get only the differences.
func Resync(ctx context.Context, t Target, tables ...string) error {
	return t.do(ctx, changes, func(target *datadir.Target) error {
		_, err := datadir.Resync(ctx, target, tables)
		return err
	})
}

// Detach drops the replication slot and the publication that a stopped pipeline has created for engine.Replicate, so
// that the database no longer keeps its log for it. The stored rows stay. A later run copies all tables again.
func Detach(ctx context.Context, t Target) error {
	return t.do(ctx, changes, func(target *datadir.Target) error { return datadir.Detach(ctx, target) })
}
