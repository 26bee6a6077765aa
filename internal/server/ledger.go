package server

import (
	"fmt"
	"strings"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/txstate"
)

// LedgerEntry is a ledger entry as the API returns it. Digests, seed and chain are strings of 16 hexadecimal digits,
// because clients that parse JSON numbers as floats would lose bits.
type LedgerEntry struct {
	Txid      batch.Txid    `json:"txid"`
	Attempt   string        `json:"attempt"` // epoch.n
	Epoch     batch.Epoch   `json:"epoch"`
	Attempts  uint32        `json:"attempts"` // attempts within the epoch
	Time      time.Time     `json:"time"`     // the batch timestamp
	Committed time.Time     `json:"committed"`
	Seed      string        `json:"seed"`
	Records   int64         `json:"records"`
	Bytes     int64         `json:"bytes"`    // of keys, values and headers read
	Filtered  *int64        `json:"filtered"` // null if the build that ran the batch did not count them
	Rejected  int64         `json:"rejected"`
	Late      int64         `json:"late"`
	Future    int64         `json:"future"`
	Dead      int64         `json:"dead"` // how many rejected, late and future rows became dead letters
	Ranges    []LedgerRange `json:"ranges"`
	// Joined lists the partitions that were admitted with this batch. Idle lists those that did not hold back the
	// watermark.
	Joined     []LedgerPosition  `json:"joined,omitempty"`
	Idle       []LedgerPartition `json:"idle,omitempty"`
	Active     []LedgerPartition `json:"active,omitempty"`      // see batch.Batch.Active
	Watermarks []LedgerWatermark `json:"watermarks,omitempty"`  // after the batch
	Drain      []LedgerWatermark `json:"drain,omitempty"`       // the watermarks that a drain raised to close open windows
	Advanced   []LedgerWatermark `json:"advanced,omitempty"`    // the watermarks of idle sources that rose with batch time
	HeldClocks []LedgerWatermark `json:"held_clocks,omitempty"` // how far timers fired while these sources caught up

	// HeldWatermarks has the limits that unsorted files put on watermarks. One without a time could not rise at all.
	HeldWatermarks []LedgerWatermark `json:"held_watermarks,omitempty"`

	Statics    []LedgerStatic  `json:"statics,omitempty"` // the versions of static tables that this batch used first
	States     []LedgerState   `json:"states"`
	Sinks      []LedgerSink    `json:"sinks,omitempty"`    // the sinks that the batch had records for
	Refusals   []LedgerRefusal `json:"refusals,omitempty"` // rows that a database did not accept
	Calls      []LedgerCall    `json:"calls,omitempty"`    // the recorded answers of external services
	Chain      string          `json:"chain"`
	Reset      bool            `json:"reset,omitempty"`       // made by offsets reset or import
	Imported   string          `json:"imported,omitempty"`    // where offsets import took the positions from
	Migrated   []string        `json:"migrated,omitempty"`    // what migrate did
	Corrected  []string        `json:"corrected,omitempty"`   // corrections under which a later release finished the batch
	HeldSinks  []string        `json:"held_sinks,omitempty"`  // sinks whose changes a later batch writes
	ResetSinks []string        `json:"reset_sinks,omitempty"` // sinks whose progress was reset just before
	// SkippedRecords lists the records that were rejected on request, as SOURCE/TOPIC-PARTITION@OFFSET.
	SkippedRecords []string `json:"skipped_records,omitempty"`
	// DeletedKeys lists the keys that were deleted on request, by the name of their state or view.
	DeletedKeys map[string][]string `json:"deleted_keys,omitempty"`
	// SkippedOperators says why each operator of a suspended view was skipped, by its name.
	SkippedOperators map[string]string `json:"skipped_operators,omitempty"`
	Semantics        txstate.Semantics `json:"semantics"` // the version of the rules that produced the batch
	Build            string            `json:"build"`
	Arch             string            `json:"arch"` // of Build: architecture and its level
	Plan             string            `json:"plan"`
	Took             PhaseSeconds      `json:"took_seconds"`
}

// LedgerRange is the range of offsets that a batch read from one partition.
type LedgerRange struct {
	Source    string `json:"source"`
	Topic     string `json:"topic"`
	TopicID   string `json:"topic_id"` // Kafka's topic ID or the ID of a file's content; may be empty
	Partition int32  `json:"partition"`
	Start     int64  `json:"start"`
	End       int64  `json:"end"` // exclusive
	Records   int64  `json:"records"`
	Bytes     int64  `json:"bytes"`
	Digest    string `json:"digest"`
	// EventTime is the latest event time in the partition so far, or null if there has been none.
	EventTime *time.Time `json:"event_time"`
}

// LedgerPartition names a partition.
type LedgerPartition struct {
	Source    string `json:"source"`
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
}

// String formats the partition in the same way as batch.Partition.
func (p LedgerPartition) String() string {
	return batch.Partition{Source: p.Source, Topic: p.Topic, Number: p.Partition}.String()
}

// LedgerPosition is the offset at which the pipeline began to read a partition.
type LedgerPosition struct {
	LedgerPartition
	TopicID string `json:"topic_id"`
	Next    int64  `json:"next"`
}

// LedgerWatermark is the watermark of a source; null if it has none yet.
type LedgerWatermark struct {
	Source string     `json:"source"`
	Time   *time.Time `json:"time"`
}

// LedgerStatic is one version of a static table.
type LedgerStatic struct {
	Name   string `json:"name"`
	Rows   int64  `json:"rows"`
	Digest string `json:"digest"`
}

// LedgerState is what the batch did to one state.
type LedgerState struct {
	State  string `json:"state"`
	Writes int64  `json:"writes"`
	Digest string `json:"digest"`
}

// LedgerSink describes the batch's output for one sink. Digest covers that and all of the sink's earlier output.
type LedgerSink struct {
	Sink    string `json:"sink"`
	Records int64  `json:"records"`
	Digest  string `json:"digest"`
	Kept    bool   `json:"kept,omitempty"` // the output is that of an earlier attempt: see the command keep-output
}

// LedgerCall summarizes the answers that a batch has recorded for one call.
type LedgerCall struct {
	Call   string `json:"call"`
	Keys   int64  `json:"keys"`
	Bytes  int64  `json:"bytes"`
	Digest string `json:"digest"`
}

// LedgerRefusal is a row that the database of a sink or of an external state did not accept.
type LedgerRefusal struct {
	Sink  string `json:"sink,omitempty"`
	State string `json:"state,omitempty"`
	Key   string `json:"key,omitempty"` // of a state's row, as JSON
	Cause string `json:"cause"`
}

// LedgerEntryOf converts an entry.
func LedgerEntryOf(e *txstate.Entry) LedgerEntry {
	out := LedgerEntry{
		Txid: e.Txid, Attempt: e.Attempt.String(), Epoch: e.Attempt.Epoch, Attempts: e.Attempts,
		Time: e.Time.UTC(), Committed: e.Committed.UTC(), Seed: digestText(e.Seed),
		Records: e.Counts.Read, Rejected: e.Counts.Rejected, Late: e.Counts.Late, Future: e.Counts.Future, Dead: e.Counts.Dead,
		Ranges: make([]LedgerRange, len(e.Ranges)), States: make([]LedgerState, len(e.States)),
		Chain: digestText(e.Chain), Reset: e.Reset, Imported: e.Imported, Migrated: e.Migrated, Build: e.Build, Arch: archOf(e.Build), Plan: digestText(e.Plan),
		Semantics: e.Semantics, Corrected: e.Corrected, HeldSinks: e.HeldSinks, ResetSinks: e.ResetSinks,
		SkippedOperators: skippedOperators(e.Suspensions),
		Took:             PhaseSecondsOf(e.Took),
	}
	if n := e.Counts.Filtered; n != txstate.Uncounted {
		out.Filtered = &n
	}
	for i, r := range e.Ranges {
		out.Ranges[i] = LedgerRange{
			Source: r.Source, Topic: r.Topic, TopicID: r.Identity, Partition: r.Number, Start: r.Start, End: r.End,
			Records: r.Records, Bytes: r.Bytes, Digest: digestText(r.Digest), EventTime: eventTime(r.EventTime),
		}
		out.Bytes += r.Bytes
	}
	for _, p := range e.Joined {
		out.Joined = append(out.Joined, LedgerPosition{ledgerPartition(p.Partition), p.Identity, p.Next})
	}
	for _, p := range e.Active {
		out.Active = append(out.Active, ledgerPartition(p))
	}
	for _, p := range e.Idle {
		out.Idle = append(out.Idle, ledgerPartition(p))
	}
	for _, a := range e.Drain {
		out.Drain = append(out.Drain, LedgerWatermark{a.Source, eventTime(a.Time)})
	}
	for _, a := range e.Advanced {
		out.Advanced = append(out.Advanced, LedgerWatermark{a.Source, eventTime(a.Time)})
	}
	for _, w := range e.HeldWatermarks {
		out.HeldWatermarks = append(out.HeldWatermarks, LedgerWatermark{w.Source, eventTime(w.Time)})
	}
	for _, c := range e.HeldClocks {
		out.HeldClocks = append(out.HeldClocks, LedgerWatermark{c.Source, eventTime(c.Time)})
	}
	for _, w := range e.Watermarks {
		out.Watermarks = append(out.Watermarks, LedgerWatermark{w.Source, eventTime(w.Time)})
	}
	for _, s := range e.Statics {
		out.Statics = append(out.Statics, LedgerStatic{s.Name, s.Rows, digestText(s.Digest)})
	}
	for _, s := range e.Sinks {
		out.Sinks = append(out.Sinks, LedgerSink{s.Sink, s.Records, digestText(s.Chain), s.Kept})
	}
	for _, c := range e.Calls {
		out.Calls = append(out.Calls, LedgerCall{Call: c.Call, Keys: c.Keys, Bytes: c.Bytes, Digest: digestText(c.Digest)})
	}
	out.DeletedKeys = deletedKeysOf(e)
	for _, at := range e.Skipped {
		out.SkippedRecords = append(out.SkippedRecords, fmt.Sprintf("%s@%d", at.Partition, at.Offset))
	}
	for _, r := range e.Refusals {
		out.Refusals = append(out.Refusals, LedgerRefusal{Sink: r.Sink, State: r.State, Key: r.Key, Cause: r.Cause})
	}
	for i, s := range e.States {
		out.States[i] = LedgerState{State: s.State, Writes: s.Writes, Digest: digestText(s.Digest)}
	}
	return out
}

func ledgerPartition(p batch.Partition) LedgerPartition {
	return LedgerPartition{p.Source, p.Topic, p.Number}
}

// eventTime converts nanoseconds since 1970 to a time. It returns nil for txstate.NoTime.
func eventTime(ns int64) *time.Time {
	if ns == txstate.NoTime {
		return nil
	}
	t := time.Unix(0, ns).UTC()
	return &t
}

// archOf returns the architecture in a build's description, where it follows the revision and the Go version.
func archOf(build string) string {
	_, rest, _ := strings.Cut(build, " ")
	version, arch, _ := strings.Cut(rest, " ")
	if !strings.HasPrefix(version, "go") {
		return ""
	}
	return arch
}

func digestText(v uint64) string { return fmt.Sprintf("%016x", v) }

func skippedOperators(all []txstate.Suspension) map[string]string {
	if len(all) == 0 {
		return nil
	}
	causes := map[string]string{}
	for _, s := range all {
		causes[s.Operator] = s.Cause
	}
	return causes
}
