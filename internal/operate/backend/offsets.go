package backend

import (
	"context"
	"maps"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/base/sorting"
	"github.com/tridentd/tridentd/internal/operate/datadir"
	"github.com/tridentd/tridentd/internal/server"
	"github.com/tridentd/tridentd/txstate"
)

const (
	mirrorsTimeout = 3 * time.Second
	surveyTimeout  = 3 * time.Second
	doctorTimeout  = 15 * time.Second
)

// Offsets implements server.Monitor.
func (b *Backend) Offsets(ctx context.Context) server.Offsets {
	asking, cancel := context.WithTimeout(ctx, mirrorsTimeout)
	defer cancel()
	// The mirrors come first: they never lead the store, and must not seem to.
	groups, keeper, errMirrors := datadir.Mirrored(asking, b.target())
	snap, errStore := b.h.Positions(ctx)
	st := b.Status(ctx)
	known := st.Partitions
	var errEnds error
	if errStore == nil && (st.Role == engine.Standby.String() || b.Stopped()) {
		st.Partitions, errEnds = b.surveyEnds(ctx, &snap)
	}
	o := OffsetsOf(snap.Positions, groups, keeper, st.Partitions)
	addEventTimes(o.Partitions, known)
	o.Txid, o.Databases = snap.Txid, st.Databases
	errs := []error{errStore, errMirrors}
	if joined, ok := errMirrors.(interface{ Unwrap() []error }); ok {
		errs = append(errs[:1], joined.Unwrap()...)
	}
	for _, err := range append(errs, errEnds) {
		if err != nil {
			o.Errors = append(o.Errors, server.ErrorStatusOf(err, time.Time{}))
		}
	}
	return o
}

// addEventTimes copies the event times of a status to the partitions.
func addEventTimes(to []server.PartitionOffsets, from []server.PartitionStatus) {
	times := map[server.LedgerPartition]*server.PartitionTime{}
	for _, p := range from {
		times[server.LedgerPartition{Source: p.Source, Topic: p.Topic, Partition: p.Partition}] = p.EventTime
	}
	for i := range to {
		to[i].EventTime = times[to[i].LedgerPartition]
	}
}

// Waits implements server.WaitReporter.
func (b *Backend) Waits(ctx context.Context) (server.Waits, error) {
	sources := b.sampler.replica.status(b.h).EventTimes // first, so that they are not newer than the snapshot
	v, snap, err := b.read()
	if err != nil {
		return server.Waits{}, err
	}
	defer snap.Close() //nolint:errcheck // nothing was written
	return datadir.WaitsIn(ctx, v.answers, snap, sources)
}

// surveyEnds queries the sources for the ends of their partitions, which only the leader knows from memory.
func (b *Backend) surveyEnds(ctx context.Context, at *txstate.Snapshot) ([]server.PartitionStatus, error) {
	ctx, cancel := context.WithTimeout(ctx, surveyTimeout)
	defer cancel()
	lags, err := datadir.Lags(ctx, b.target(), &datadir.Head{Txid: at.Txid, Epoch: at.Epoch, Positions: at.Positions})
	var ends []server.PartitionStatus
	for _, l := range lags {
		p := server.PartitionStatus{Source: l.Source, Topic: l.Topic, Partition: l.Number, End: l.End, LogEnd: l.End}
		if l.End >= 0 {
			p.LogEnd += max(l.HeldBack, 0)
		} else {
			p.Error = l.Note
		}
		ends = append(ends, p)
	}
	return ends, err
}

// OffsetsOf joins the committed positions with those of the mirrors and the ends of the partitions.
func OffsetsOf(
	ours []txstate.SavedPosition, groups, keeper []txstate.Shown, ends []server.PartitionStatus,
) server.Offsets {
	all := map[batch.Partition]*server.PartitionOffsets{}
	row := func(p batch.Partition) *server.PartitionOffsets {
		if all[p] == nil {
			all[p] = &server.PartitionOffsets{
				LedgerPartition: server.LedgerPartition{Source: p.Source, Topic: p.Topic, Partition: p.Number},
				Committed:       server.Unknown, End: server.Unknown, LogEnd: server.Unknown, Lag: server.Unknown,
			}
		}
		return all[p]
	}
	for _, p := range ours {
		if p.Topic != "" {
			r := row(p.Partition)
			r.Committed, r.Txid = p.Next, p.Txid
		}
	}
	for _, s := range groups {
		row(s.Partition).Group = &server.MirroredOffset{Next: s.Next, Txid: s.Txid, By: s.By}
	}
	for _, s := range keeper {
		row(s.Partition).ZooKeeper = &server.MirroredOffset{Next: s.Next, Txid: s.Txid, By: s.By}
	}
	for _, p := range ends {
		r := row(batch.Partition{Source: p.Source, Topic: p.Topic, Number: p.Partition})
		r.End = p.End
		r.LogEnd = p.LogEnd
		r.Error = p.Error
		if r.Committed >= 0 && r.End >= 0 {
			r.Lag = max(0, r.End-r.Committed)
		}
	}
	o := server.Offsets{Partitions: []server.PartitionOffsets{}, Errors: []*server.ErrorStatus{}}
	for _, p := range sorting.Sorted(maps.Keys(all), batch.Partition.Compare) {
		o.Partitions = append(o.Partitions, *all[p])
	}
	return o
}

// Findings implements server.Monitor.
func (b *Backend) Findings(ctx context.Context) []server.Finding {
	all := []server.Finding{}
	t := b.target()
	status := b.Status(ctx)
	status.ImpairedViews = b.ImpairedViews(ctx)
	found := datadir.ExamineRunning(ctx, t, &status, doctorTimeout)
	if status.Ready && t.Plan.InSQL {
		gains, err := b.run.Gains(ctx)
		found = append(found, datadir.PlanFindings(t.Plan, gains, err)...)
	}
	for _, f := range found {
		all = append(all, server.Finding{
			Level: f.Level.String(), Subject: f.Subject, Code: f.Code, Text: f.Text, Remedy: f.Remedy,
		})
	}
	return all
}
