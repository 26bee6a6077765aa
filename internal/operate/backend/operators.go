package backend

import (
	"context"

	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/run"
	"github.com/tridentd/tridentd/internal/server"
)

// Operators implements server.Profiler.
func (b *Backend) Operators(ctx context.Context) []server.OperatorStats {
	profile := b.run.LiveProfile()
	sizes := b.run.DiskBytes(ctx, profile)
	hot := b.run.HotKeys(profile.Plan)
	all := []server.OperatorStats{}
	for _, op := range run.OperatorsIn(profile) {
		s := statsOf(&op, sizes)
		s.Serves, s.Role = purposeOf(profile.Plan.Outline, &op)
		s.Owners = ownersOf(profile.Plan.Outline, &op)
		if k, ok := hot.Of(&op); ok {
			s.HotKey = describeHotKey(profile.Plan, &op, k)
		}
		all = append(all, s)
	}
	return all
}

// purposeOf returns OperatorStats.Serves and OperatorStats.Role.
func purposeOf(o *plan.Outline, op *run.Operator) (serves, role string) {
	switch x := o.InternalOf(op.Stage); {
	case o != nil && op.Kind == run.KindSource:
		return o.Label(op.Stage), "read"
	case x == nil:
		return "", ""
	case x.Role != "":
		return o.List(x.Serves), x.Role
	case o.Relation(x.Serves[0]).Kind == plan.KindSink:
		return o.List(x.Serves), "send"
	default:
		return o.List(x.Serves), "store"
	}
}

func statsOf(op *run.Operator, sizes map[string]int64) server.OperatorStats {
	s := server.OperatorStats{
		Kind: op.Kind, Name: op.Name, RowsIn: op.RowsIn, Retractions: op.Retractions,
		Filtered: op.Filtered, Rejected: op.Rejected, States: op.States, Reads: op.Reads, Writes: op.Writes,
		Seconds: op.Took.Seconds(), ProcessorSeconds: op.Worked.Seconds(),
	}
	if op.Emits {
		s.RowsOut = new(op.RowsOut)
	}
	if size, ok := op.DiskBytes(sizes); ok {
		s.DiskBytes = &size
	}
	return s
}
