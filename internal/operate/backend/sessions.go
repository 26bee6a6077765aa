package backend

import (
	"context"
	"encoding/json"
	"errors"
	"net"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/pgport"
	"github.com/tridentd/tridentd/internal/runtime/cluster"
	"github.com/tridentd/tridentd/internal/runtime/query"
	"github.com/tridentd/tridentd/internal/runtime/run"
	"github.com/tridentd/tridentd/txstate"
)

// This file has what the sessions of PostgreSQL's clients need: see query.Pipeline.

var _ pgport.Host = (*Backend)(nil)

// ServePostgres implements pgport.Host.
func (b *Backend) ServePostgres(l net.Listener, cfg pgport.Config) pgport.Server {
	return query.Host{Pipeline: b}.ServePostgres(l, cfg)
}

// FileWarning is empty unless the pipeline's file differs from what is running.
func (b *Backend) FileWarning() string { return b.File().Warning() }

// IsStandby reports whether the process only follows what another one commits.
func (b *Backend) IsStandby() bool { return run.IsStandby(b.h.Supervisor()) }

// MemoryLimit returns that of the run, in bytes.
func (b *Backend) MemoryLimit() int64 { return b.h.MemoryLimit() }

// CatchUp blocks until this process has committed everything that the sources hold now. Only the process that reads
// them knows their ends, so a worker of a cluster asks its master. Only ctx limits the wait.
func (b *Backend) CatchUp(ctx context.Context) error {
	if run.MasterSummary(b.h.Supervisor()) == nil {
		ends, err := b.freshness.AwaitEnds(ctx)
		if err != nil {
			return err
		}
		return b.freshness.Await(ctx, ends)
	}
	body, err := run.AskMaster(ctx, b.h.Supervisor(), reportEnds)
	for errors.Is(err, cluster.ErrNoAnswer) { // the master may be waiting for a source
		body, err = run.AskMaster(ctx, b.h.Supervisor(), reportEnds)
	}
	if err != nil {
		return batch.NewError(batch.Transient, batch.CodeUnavailable, "ask", err, "retry when the cluster has a master")
	}
	var ends []partitionEnd
	if err := json.Unmarshal(body, &ends); err != nil {
		return err
	}
	for {
		head, err := b.h.Positions(ctx)
		if err != nil {
			return err
		}
		ends = unreached(ends, head.Positions)
		if len(ends) == 0 {
			return nil
		}
		if err := b.h.WaitFor(ctx, head.Txid+1); err != nil {
			return err
		}
	}
}

// partitionEnd is an element of the report reportEnds.
type partitionEnd struct {
	Partition batch.Partition
	End       int64
}

func unreached(ends []partitionEnd, positions []txstate.SavedPosition) []partitionEnd {
	next := map[batch.Partition]int64{}
	for _, p := range positions {
		next[p.Partition] = p.Next
	}
	return slices.DeleteFunc(ends, func(e partitionEnd) bool { return next[e.Partition] >= e.End })
}

func (b *Backend) reportEnds(ctx context.Context) ([]byte, error) {
	ends, err := b.freshness.Ends(ctx)
	if err != nil {
		return nil, err
	}
	var all []partitionEnd
	for p, end := range ends { // order: the receiver compares each by itself
		all = append(all, partitionEnd{p, end})
	}
	return json.Marshal(all)
}
