package backend

import (
	"context"

	"github.com/tridentd/tridentd/internal/runtime/run"
	"github.com/tridentd/tridentd/server"
)

// Operators implements server.Profiler.
func (b *Backend) Operators(ctx context.Context) []server.OperatorStats {
	profile := run.ProfileOf(b.h.Supervisor())
	sizes := run.DiskBytesOf(ctx, b.h.Supervisor(), profile)
	all := []server.OperatorStats{}
	for _, op := range run.OperatorsIn(profile) {
		all = append(all, statsOf(&op, sizes))
	}
	return all
}

func statsOf(op *run.Operator, sizes map[string]int64) server.OperatorStats {
	s := server.OperatorStats{
		Kind: op.Kind, Name: op.Name, RowsIn: op.RowsIn, Retractions: op.Retractions,
		Filtered: op.Filtered, Rejected: op.Rejected, States: op.States, Reads: op.Reads, Writes: op.Writes,
		Seconds: op.Took.Seconds(),
	}
	if op.Emits {
		s.RowsOut = new(op.RowsOut)
	}
	if size, ok := op.DiskBytes(sizes); ok {
		s.DiskBytes = &size
	}
	return s
}
