package deliver

import (
	"context"
	"fmt"
	"slices"

	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/client/sinkport"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/sink"
)

// checkSeparate fails if two sinks are sinkport.Exclusive and have one destination. otherName describes the second.
func checkSeparate(ctx context.Context, s, other sink.Sink, otherName string) error {
	own, isExclusive := sinkport.As[sinkport.Exclusive](s)
	theirs, isOtherExclusive := sinkport.As[sinkport.Exclusive](other)
	if !isExclusive || !isOtherExclusive {
		return nil
	}
	if isShared, err := own.SharesDestination(ctx, theirs); err != nil || !isShared {
		return err
	}
	return batch.NewError(batch.Permanent, batch.CodeConfiguration, "",
		fmt.Errorf("%s also writes to %s, which holds the progress of only one writer", otherName, own.Destination()),
		"give each a destination of its own, or write the union of their rows with one sink")
}

// checkExclusive refuses two targets that would overwrite each other's progress.
func (c *Targets) checkExclusive(ctx context.Context) error {
	if c.cfg.Abandons {
		return nil
	}
	all := slices.Clone(c.sinks)
	for _, t := range c.outside {
		all = append(all, &t.target)
	}
	for i, t := range all {
		for _, other := range all[:i] {
			if err := checkSeparate(ctx, t.Sink, other.Sink, other.op()); err != nil {
				return t.blame(err)
			}
		}
	}
	return nil
}

// checkExclusive refuses an edited sink that would overwrite the progress of another sink.
func (e *Edit) checkExclusive(ctx context.Context, opened sink.Sink) error {
	if _, ok := sinkport.As[sinkport.Exclusive](opened); !ok {
		return nil
	}
	for _, s := range e.Plan.Sinks {
		if s.Name == e.Sink.Name {
			continue
		}
		other, err := s.Open(plan.Env{Logger: hclog.NewNullLogger()})
		if err != nil { // that sink's own check reports it
			continue
		}
		err = checkSeparate(ctx, opened, other, sinkOp(s.Name))
		_ = other.Close(ctx) // it has only read
		if err != nil {
			return err
		}
	}
	return nil
}
