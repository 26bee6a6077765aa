package datadir

import (
	"context"
	"errors"
	"fmt"

	"github.com/tridentd/tridentd/doctor"
	"github.com/tridentd/tridentd/internal/client/receiver"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/server"
)

// This file examines the databases whose tables a pipeline replicates.

// Databases returns the status of each: as the process that runs the pipeline has last measured it, or else from the
// server. If some servers fail, it returns their unknown figures with the errors.
func Databases(ctx context.Context, t *Target, head *Head) (all []server.DatabaseStatus, err error) {
	if head.Running {
		return head.Status.Databases, nil
	}
	for _, c := range t.Plan.Connections() {
		inspector, ok := c.Server.(receiver.Inspector)
		if !ok {
			continue
		}
		name := c.Server.Name()
		measured, failed := inspector.Measure(ctx, head.Saved[name])
		d := server.DatabaseStatus{
			Name: name, Slot: measured.Subscription, LagBytes: server.Unknown, LagSeconds: float64(server.Unknown), RetainedBytes: server.Unknown,
			Sources: []string{},
		}
		for _, r := range c.Sources {
			d.Sources = append(d.Sources, r.Table.Source)
		}
		if !measured.Measured.IsZero() {
			d.Measured = measured.Measured.UTC()
			d.LagBytes = measured.LagBytes
			d.RetainedBytes = measured.RetainedBytes
		}
		if failed != nil {
			err = errors.Join(err, fmt.Errorf("%s: %w", name, failed))
		}
		all = append(all, d)
	}
	return all, err
}

// receivedLag returns the lag of a replicated table. Its records get their offsets when they are received, so only a
// running process knows the end.
func receivedLag(r *plan.Received, head *Head) Lag {
	l := Lag{Partition: r.Partition(), Committed: -1, End: -1, Lag: -1, HeldBack: -1}
	for _, p := range head.of(l.Source, false) {
		l.Committed = p.Next
	}
	for _, p := range head.Status.Partitions {
		if p.Source == l.Source {
			return LagOfStatus(p)
		}
	}
	return l
}

// checkDatabases begins a check of each database.
func checkDatabases(ctx context.Context, p *plan.Plan, s store) (checks []*check) {
	for _, c := range p.Connections() {
		inspector, ok := c.Server.(receiver.Inspector)
		if !ok {
			continue
		}
		name := c.Server.Name()
		known := receiver.Known{Saved: s.saved[name], Running: s.running, Outdated: p.Journal != nil}
		if s.running {
			known.Outdated = !s.ready
		}
		for _, d := range s.databases {
			if d.Name == name {
				known.Subscription = d.Slot
			}
		}
		checks = append(checks, begin(ctx, name, func(ctx context.Context) []doctor.Finding {
			return inspector.Check(ctx, plan.TablesOf(c.Sources), known)
		}))
	}
	return checks
}
