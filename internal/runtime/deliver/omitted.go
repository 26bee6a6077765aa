package deliver

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/tridentd/tridentd/internal/client/sinkport"
	"github.com/tridentd/tridentd/internal/plan"
)

// foreignLocateTimeout bounds the wait for a database that only omitted sinks use.
const foreignLocateTimeout = 5 * time.Second

// locateOmitted identifies the tables of the sinks that an import has left out, so that Ties covers them.
func (c *Targets) locateOmitted(ctx context.Context) error {
	omitted := c.cfg.Plan.Following.OmittedSinks
	if len(omitted) == 0 {
		return nil
	}
	var inUse []string
	for _, t := range c.sinks {
		if table, ok := sinkport.As[sinkport.Locator](t.Sink); ok {
			if err := table.Locate(ctx); err != nil && !NeedsRepair(err) {
				return t.blame(err)
			}
			inUse = append(inUse, table.Address())
		}
	}
	if len(inUse) == 0 && !slices.ContainsFunc(c.sinks, func(t *target) bool { return t.producer() != nil }) {
		return nil
	}
	for _, s := range omitted {
		opened, err := s.Open(plan.Env{Logger: c.cfg.Logger.With("sink", s.Name)})
		if err != nil {
			return sinkError(s.Name, err)
		}
		t := &target{Sink: opened, name: s.Name}
		if err := errors.Join(c.locate(ctx, t, inUse), t.Close(ctx)); err != nil {
			return t.blame(err)
		}
		c.omitted = append(c.omitted, t)
	}
	return nil
}

// locate identifies the table of an omitted sink. inUse has the addresses of the running sinks. The outage of any other
// database is not an error, because it would stop the views.
func (c *Targets) locate(ctx context.Context, t *target, inUse []string) error {
	table, ok := sinkport.As[sinkport.Locator](t.Sink)
	if !ok || len(inUse) == 0 {
		return nil
	}
	isForeign := !slices.Contains(inUse, table.Address())
	if isForeign {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, foreignLocateTimeout)
		defer cancel()
	}
	err := table.Locate(ctx)
	if err != nil && (isForeign || NeedsRepair(err)) {
		c.cfg.Logger.Warn("cannot find out which sinks share a table with a held sink", "sink", t.name, "error", err)
		return nil
	}
	return err
}
