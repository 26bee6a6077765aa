package plan

import (
	"fmt"
	"time"

	"github.com/tridentd/tridentd/batch"
)

// MarkKind says why the rows of a state may differ from what its definition computes from all input. Stores have these
// texts.
type MarkKind string

// The kinds of Mark.
const (
	Accepted MarkKind = "accepted" // the state has kept rows that an earlier definition computed
	Partial  MarkKind = "partial"  // the state lacks some of its input
)

// Mark says from when a state counts its input as its definition is written.
type Mark struct {
	Kind MarkKind   `json:"kind"`
	Txid batch.Txid `json:"txid"` // of the migration
	Time time.Time  `json:"time"` // the input that was read after it counts as written
}

// Merge returns the mark of a state to which both marks apply. Either may be zero.
func (m Mark) Merge(other Mark) Mark {
	if m.Kind == "" || other.Kind == Partial {
		m.Kind = other.Kind
	}
	if other.Time.After(m.Time) {
		m.Time = other.Time
	}
	m.Txid = max(m.Txid, other.Txid)
	return m
}

// String describes the mark in words that follow the name of its state.
func (m Mark) String() string {
	earlier := "it keeps what a previous version counted before"
	if m.Kind == Partial {
		earlier = "it lacks earlier input"
	}
	return fmt.Sprintf("counts as written since %s: %s (migration at txid %d)", m.Time.Format(time.RFC3339), earlier, m.Txid)
}

// MarkOf returns the mark of a state, or that of its owner.
func (d *Definition) MarkOf(name string) (Mark, bool) {
	m, ok := d.Marks[d.Roles.Owner(name)]
	return m, ok
}

// PassMarks adds the mark of each state to the states that read it. It modifies d.Marks.
func (d *Definition) PassMarks() {
	for changed := len(d.Marks) > 0; changed; {
		changed = false
		for i := range d.States {
			owner := d.Roles.Owner(d.States[i].Schema.Name)
			for _, input := range d.inputsOf(&d.States[i]) {
				theirs, _ := d.MarkOf(input)
				if merged := d.Marks[owner].Merge(theirs); merged != d.Marks[owner] {
					d.Marks[owner] = merged
					changed = true
				}
			}
		}
	}
}

// Past says what a fill from the input cannot reproduce.
type Past struct {
	Gone   map[string][]Gap    // by source
	Undone map[string][]Undone // by state; companions are left out
}

// GapKind says why input cannot be read as it was recorded.
type GapKind uint8

// The kinds of Gap.
const (
	GapTrimmed    GapKind = iota // the ledger lacks its first batches, but the source may still hold their records
	GapExpired                   // the source has deleted the first records of a partition
	GapRecreated                 // the partition has been deleted or replaced
	GapChanged                   // the records differ from the ledger's digests, as they do after compaction
	GapUnproven                  // offsets from before the ledger have no records, and no digest says whether they had any
	GapUnanswered                // the source has not said what it holds
)

// Gap is input that cannot be read as it was recorded.
type Gap struct {
	Kind      GapKind
	Partition batch.Partition // only its Source is set for GapTrimmed and GapUnanswered
	End       int64           // the offset after the gap
	// Txid is the last batch that is affected. No affected record was read after Time.
	Txid batch.Txid
	Time time.Time
	// EventTime is an upper bound of the event times in the gap, or txstate.NoTime if the ledger has none. If IsTight is
	// false, it also covers later records.
	EventTime int64
	IsTight   bool
}

func (g Gap) String() string {
	switch g.Kind {
	case GapTrimmed:
		return fmt.Sprintf("the ledger's first entries have been trimmed, up to txid %d", g.Txid)
	case GapExpired:
		return fmt.Sprintf("%s now begins at offset %d, and the records before it are gone", g.Partition, g.End)
	case GapRecreated:
		return fmt.Sprintf("%s has been deleted or recreated since txid %d read it", g.Partition, g.Txid)
	case GapChanged:
		return fmt.Sprintf("%s has been compacted or changed below offset %d", g.Partition, g.End)
	case GapUnanswered:
		return fmt.Sprintf("%s has not answered, so its earlier records may be gone", g.Partition.Source)
	case GapUnproven:
	}
	return fmt.Sprintf("%s may have been compacted below offset %d, which the trimmed ledger cannot rule out", g.Partition, g.End)
}

// FirstDeletion is the first deletion of keys from a state.
type FirstDeletion struct {
	Txid  batch.Txid `json:"txid"`
	Names []string   `json:"names"` // the state, and then the views that used it
}

// UndoneKind is a kind of change to a state's rows that a rebuild does not repeat. Stores have these texts.
type UndoneKind string

// The kinds of Undone.
const (
	UndoneImport     UndoneKind = "import"
	UndoneConversion UndoneKind = "conversion"
	UndoneAccept     UndoneKind = "accept"
	UndoneDeletion   UndoneKind = "deletion"
	UndoneAnswers    UndoneKind = "answers" // a fill has asked a service again, and the ledger has the older answers
)

// Undone is a change to a state's rows that a rebuild would undo.
type Undone struct {
	Kind UndoneKind `json:"kind"`
	Txid batch.Txid `json:"txid"` // 0 if it is unknown
}

// String describes the change in words that follow "undoes".
func (u Undone) String() string {
	switch u.Kind {
	case UndoneImport:
		return "the import of its rows, whose ledger entry has been trimmed"
	case UndoneConversion:
		return fmt.Sprintf("the conversion of its values at txid %d", u.Txid)
	case UndoneAccept:
		return fmt.Sprintf("what earlier versions counted before the edit that was accepted at txid %d", u.Txid)
	case UndoneDeletion:
		return fmt.Sprintf("the deletion of keys at txid %d, which cannot be repeated for its new query or key", u.Txid)
	case UndoneAnswers:
	}
	return fmt.Sprintf("the newer answers that its calls got in the migration at txid %d", u.Txid)
}
