package compute

import (
	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/format/schemaid"
	"github.com/tridentd/tridentd/txstate"
)

// EarlierLookups says which schema IDs a registry did not know when a batch was first computed, and in which contexts it
// found the others. The zero value is that of a new batch. See schemaid.Lookups.
type EarlierLookups struct {
	Unknown map[batch.Partition]string // txstate.RangeEntry.UnknownSchemas, unless it is empty
	// Complete says that Unknown is from the ledger.
	Complete bool
}

// LookupsIn returns the lookups of the batch with a ledger entry.
func LookupsIn(e *txstate.Entry) EarlierLookups {
	l := EarlierLookups{Complete: true}
	for i := range e.Ranges {
		l.Add(e.Ranges[i].Partition, e.Ranges[i].UnknownSchemas)
	}
	return l
}

// Lookups returns the lookups that have led to the result, for computing it again.
func (r *Result) Lookups() (l EarlierLookups) {
	for _, t := range r.SourceTasks() {
		l.Add(t.Partition, t.UnknownSchemas)
	}
	return l
}

// Add notes the encoded lookups of a partition, if there are any.
func (l *EarlierLookups) Add(p batch.Partition, unknown string) {
	if unknown == "" {
		return
	}
	if l.Unknown == nil {
		l.Unknown = map[batch.Partition]string{}
	}
	l.Unknown[p] = unknown
}

// lookupsOf returns the lookups with which the task of a partition begins.
func (j *Job) lookupsOf(p batch.Partition) schemaid.Lookups {
	l := schemaid.Lookups{Topic: p.Topic, Repeats: j.Lookups.Complete}
	l.SetUnknown(j.Lookups.Unknown[p])
	return l
}
