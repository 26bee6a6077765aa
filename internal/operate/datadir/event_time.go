package datadir

import (
	"context"
	"errors"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/doctor"
	"github.com/tridentd/tridentd/internal/operate/waits"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/query"
	"github.com/tridentd/tridentd/internal/runtime/watermark"
	"github.com/tridentd/tridentd/internal/server"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/txstate"
)

// SourceTimesOf converts the engine's event times.
func SourceTimesOf(sources []watermark.SourceTime) (all []server.SourceTime) {
	for _, s := range sources {
		all = append(all, server.SourceTime{
			Source: s.Source, Watermark: s.Watermark, Lateness: s.Lateness.Seconds(), Idle: s.Idle,
			HeldBy: partitionOrNil(s.HeldBy), HeldBack: s.HeldBack.Seconds(), Notice: s.Notice, Stall: stallOf(s.Stall),
		})
	}
	return all
}

func stallOf(s *watermark.Stall) *server.Stall {
	if s == nil {
		return nil
	}
	return &server.Stall{
		Cause: string(s.Cause), Partition: partitionOrNil(s.Partition), NeedsAttention: s.NeedsAttention,
		Message: s.Message, Remedy: s.Remedy,
	}
}

// SourceTimesIn returns the event times of a status. For a worker they are the master's, which alone knows of stalls.
func SourceTimesIn(st *server.Status) []server.SourceTime {
	if c := st.Cluster; c != nil && c.MasterStatus != nil && len(c.MasterStatus.EventTimes) > 0 {
		return c.MasterStatus.EventTimes
	}
	return st.EventTimes
}

// stallFindings reports the stalled watermarks of a running pipeline.
func stallFindings(st *server.Status) (all []doctor.Finding) {
	for _, s := range SourceTimesIn(st) {
		if s.Stall == nil {
			continue
		}
		f := doctor.Finding{Subject: "watermark", Text: s.Stall.Message, Remedy: s.Stall.Remedy}
		if s.Stall.NeedsAttention {
			f.Level = doctor.Warn
			f.Code = doctor.CodeWatermark
		}
		all = append(all, f)
	}
	return all
}

func partitionOrNil(p batch.Partition) *server.LedgerPartition {
	if p.Topic == "" {
		return nil
	}
	return &server.LedgerPartition{Source: p.Source, Topic: p.Topic, Partition: p.Number}
}

// storedTimes returns the event times of a stopped store, whose record is snap.
func storedTimes(ctx context.Context, p *plan.Plan, store txstate.Store, snap *txstate.Snapshot) (*watermark.Overview, error) {
	if snap.Txid > 0 {
		for last, err := range store.Entries(ctx, snap.Txid, snap.Txid) {
			if err != nil {
				return nil, err
			}
			return watermark.StoredOverview(p, snap.Positions, &last), nil
		}
	}
	return watermark.StoredOverview(p, snap.Positions, nil), nil
}

// SourceTimes returns the event times of the sources.
func (s *Head) SourceTimes() []server.SourceTime {
	if s.stored != nil {
		return SourceTimesOf(s.stored.Sources)
	}
	return SourceTimesIn(&s.Status)
}

// addEventTimes sets Lag.EventTime.
func (s *Head) addEventTimes(lags []Lag) {
	running := map[batch.Partition]*server.PartitionTime{}
	for _, p := range s.Status.Partitions {
		running[batch.Partition{Source: p.Source, Topic: p.Topic, Number: p.Partition}] = p.EventTime
	}
	for i := range lags {
		l := &lags[i]
		l.EventTime = running[l.Partition]
		if s.stored != nil {
			l.EventTime = (*server.PartitionTime)(s.stored.Of(l.Partition))
		}
	}
}

// ReadWaits lists the results that wait, from the running process or the data directory.
func ReadWaits(ctx context.Context, t *Target) (all server.Waits, err error) {
	ask := func(c *server.Client) (began bool, err error) {
		all, err = c.Waits(ctx)
		return false, err
	}
	read := func(db *pebblestate.DB) error {
		record, err := db.Store().Load(ctx)
		if err != nil {
			return err
		}
		return withSnapshot(db, func(snap *pebblestate.Snapshot) error {
			answers, err := query.NewReadGate(t.Plan, query.ReadGateOptions{}).At(snap)
			if err != nil {
				return err
			}
			times, err := storedTimes(ctx, answers.Plan(), db.Store(), &record)
			if err != nil {
				return err
			}
			all, err = WaitsIn(ctx, answers, snap, times.Sources)
			return err
		})
	}
	err = askOrRead(ctx, t.Dir, ask, read)
	return all, err
}

var errWaitsOfOtherVersion = batch.NewError(batch.Transient, batch.CodeUnavailable, "ask",
	errors.New("another version of the pipeline has computed the store"), "ask with that version, or run this one first")

// WaitsIn lists the results that wait in a snapshot. sources must not be newer than the snapshot.
func WaitsIn(
	ctx context.Context, answers *query.Answers, snap *pebblestate.Snapshot, sources []watermark.SourceTime,
) (server.Waits, error) {
	if !answers.HasStoredPlan() {
		return server.Waits{}, errWaitsOfOtherVersion
	}
	found, err := waits.Read(ctx, answers.Plan(), snap, sources, time.Now())
	if err != nil {
		return server.Waits{}, err
	}
	all := server.Waits{Txid: snap.Txid(), Waits: []server.Wait{}}
	for _, w := range found {
		converted := server.Wait{
			Views: w.Views, Sinks: w.Sinks, Step: w.Step, Item: w.Item, Count: w.Count, Future: w.Future, Partial: w.Partial,
			WaitsFor: string(w.Cause), Source: w.HeldBy.Source, HeldBy: partitionOrNil(w.HeldBy), Watermark: w.Watermark,
			Due: w.Due, Exact: w.Exact, Message: w.Message,
		}
		if w.Err != nil {
			converted.Error = w.Err.Error()
		}
		all.Waits = append(all.Waits, converted)
	}
	return all, nil
}
