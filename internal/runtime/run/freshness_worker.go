package run

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/tridentd/tridentd/batch"
)

// Only the master of a cluster reads the sources, so the other workers ask it for their ends.

// reportEnds names the master's report of the sources' end offsets.
const reportEnds = "ends"

// partitionEnd is an element of the report.
type partitionEnd struct {
	Partition batch.Partition
	End       int64
}

var errNoMaster = errors.New("the master has not reported what the sources hold")

// hasMaster reports whether the process is a worker other than the master.
func (f *freshness) hasMaster() bool {
	c := f.s.health.get()
	return f.s.member != nil && c.role == Standby && !c.ended
}

func (f *freshness) catchUpWithMaster(ctx context.Context) error {
	body, err := f.s.AskMaster(ctx, reportEnds)
	if err != nil {
		return batch.NewError(batch.Transient, batch.CodeUnavailable, "ask", fmt.Errorf("%w: %w", errNoMaster, err),
			"retry when the cluster has a master")
	}
	var report []partitionEnd
	if err := json.Unmarshal(body, &report); err != nil {
		return err
	}
	ends := map[batch.Partition]int64{}
	for _, e := range report {
		ends[e.Partition] = e.End
	}
	for {
		at, _ := f.s.progress.get()
		if reached, err := f.hasFollowed(ctx, ends); reached || err != nil {
			return err
		}
		if err := f.s.WaitFor(ctx, at.txid+1); err != nil {
			return err
		}
	}
}

// report returns the sources' end offsets, encoded for another worker.
func (f *freshness) report(ctx context.Context) ([]byte, error) {
	defer f.s.pacer.Attend()() // the worker will wait for them
	ends, err := f.Ends(ctx)
	if err != nil {
		return nil, err
	}
	var all []partitionEnd
	for p, end := range ends { // order: the receiver makes a map of them
		all = append(all, partitionEnd{p, end})
	}
	return json.Marshal(all)
}
