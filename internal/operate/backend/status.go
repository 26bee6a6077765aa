package backend

import (
	"os"
	"runtime/debug"
	"sync"
	"time"

	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/operate/datadir"
	"github.com/tridentd/tridentd/internal/server"
)

// StatusOf converts the engine's status.
func StatusOf(s engine.Status) server.Status {
	st := server.Status{
		Pipeline: s.Pipeline, Version: Version(), PID: os.Getpid(), Data: s.Dir,
		Started: s.Began.UTC(), Uptime: time.Since(s.Began).Seconds(),
		Ready: len(s.Reasons) == 0, Reasons: s.Reasons, Stopping: s.Draining,
		Epoch: s.Epoch, Committed: s.Txid, InFlight: []server.InFlight{}, Partitions: []server.PartitionStatus{},
		Failing: s.Failing, Role: s.Role.String(), Warnings: s.Warnings, EventTimes: datadir.SourceTimesOf(s.EventTimes),
	}
	for _, r := range s.Rejected {
		st.Rejected = append(st.Rejected, server.RejectedStatus(r))
	}
	for _, v := range s.FailedViews {
		st.FailedViews = append(st.FailedViews, server.FailedView(v))
	}
	for _, w := range s.Slow {
		st.Slow = append(st.Slow, server.SlowWork{
			Txid: w.Txid, Seconds: w.Elapsed.Seconds(), Step: w.Step, Operator: w.Operator,
			Examined: w.Examined, Emitted: w.Emitted, SpilledBytes: w.SpilledBytes, Message: w.Message,
		})
	}
	if s.Last != nil {
		st.CommittedAt = s.Last.Committed.UTC()
		st.BatchSeconds = server.PhaseSecondsOf(s.Last.Took)
	}
	for _, f := range s.InFlight {
		st.InFlight = append(st.InFlight, server.InFlight{Txid: f.Txid, Attempt: f.Attempt.String(), Phase: f.Phase})
	}
	for _, p := range s.Partitions {
		ps := server.PartitionStatus{
			Source: p.Source, Topic: p.Topic, Partition: p.Number,
			Committed: p.Committed, End: p.End, LogEnd: p.LogEnd, Lag: p.Lag(), Oldest: p.Oldest,
			EventTime: (*server.PartitionTime)(p.EventTime),
		}
		if p.Err != nil {
			ps.Error = p.Err.Error()
		}
		st.Partitions = append(st.Partitions, ps)
	}
	for _, d := range s.Databases {
		st.Databases = append(st.Databases, databaseOf(d))
	}
	for _, m := range s.Mirrors {
		ms := server.MirrorStatus{Name: m.Name, Txid: m.Txid, Pending: m.Pending, Written: m.Written, Failures: m.Failures}
		if m.Err != nil {
			ms.Error = server.ErrorStatusOf(m.Err, m.Since)
		}
		st.Mirrors = append(st.Mirrors, ms)
	}
	for _, k := range s.Sinks {
		st.Sinks = append(st.Sinks, server.SinkStatus{
			Name: k.Name, Target: k.Describe, Txid: k.Txid, Records: k.Records, Waiting: k.Waiting, WaitingSince: k.WaitingSince,
		})
	}
	if p := s.Savepoints; p != nil {
		st.Savepoints = &server.SavepointStatus{
			Place: p.Place, Name: p.Name, Txid: p.Txid, Bytes: p.Bytes, Seconds: p.Took.Seconds(),
			Covered: p.Covered.UTC(), Made: p.Made, Failures: p.Failures,
		}
		if p.Err != nil {
			st.Savepoints.Error = server.ErrorStatusOf(p.Err, p.Since)
		}
	}
	if l := s.Ledger; l != nil {
		st.Ledger = &server.LedgerStatus{
			First: l.First, Base: l.Base, Bytes: l.Bytes, HeldFor: l.HeldFor,
			ReplayFrom: l.ReplayFrom, ReplaySince: l.ReplaySince.UTC(),
		}
	}
	if s.Failure != nil {
		st.LastError = server.ErrorStatusOf(s.Failure, s.FailureSince)
	}
	return st
}

func databaseOf(d engine.DatabaseStatus) server.DatabaseStatus {
	st := server.DatabaseStatus{
		Name: d.Name, Sources: d.Sources, Slot: d.Slot, Loading: d.Loading, CopiedRows: d.CopiedRows, ExpectedRows: d.ExpectedRows,
		LagBytes: server.Unknown, LagSeconds: float64(server.Unknown), RetainedBytes: server.Unknown, Suspended: d.Suspended,
	}
	st.Adopted = d.Adopted
	st.Warnings = d.Warnings
	if !d.Measured.IsZero() {
		st.Measured = d.Measured.UTC()
		st.LagBytes = d.LagBytes
		st.LagSeconds = d.Lag.Seconds()
		st.RetainedBytes = d.RetainedBytes
	}
	return st
}

func clusterOf(c *engine.ClusterStatus) *server.ClusterStatus {
	if c == nil {
		return nil
	}
	st := &server.ClusterStatus{Worker: c.Worker, Master: c.Master, Workers: c.Workers, Slots: []server.SlotStatus{}}
	for _, s := range c.Slots {
		st.Slots = append(st.Slots, server.SlotStatus(s))
	}
	return st
}

// Version returns the module's version, or the commit it was built from.
func Version() string { return builtVersion() }

// builtVersion is computed once, because every status has it.
var builtVersion = sync.OnceValue(readVersion)

func readVersion() string {
	bi, ok := debug.ReadBuildInfo()
	if !ok {
		return "unknown"
	}
	v := bi.Main.Version
	if v == "" || v == "(devel)" {
		v = "devel"
		for _, s := range bi.Settings {
			if s.Key == "vcs.revision" {
				v += " " + s.Value[:min(12, len(s.Value))]
			}
		}
	}
	return v
}
