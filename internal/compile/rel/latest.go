package rel

import (
	"slices"
	"time"

	"github.com/tridentd/tridentd/internal/base/types"
)

// Latest keeps the last row of each key in its State. Lookups read it, and its results are updating. Its Results are
// the key and then the values.
//
// If it takes retractions, the last row of a key is the last of its current rows, in the order that an Aggregate has for
// them. Each of those rows then expires by itself under a TTL, and they are the versions of a History.
type Latest struct {
	Exchange
	KeyTexts []string      // the expressions of the key as the user wrote them, for the causes of rejected rows
	Values   []types.Field // the fields that are stored besides the key
	// History is for how long, in event time, replaced rows are kept; 0 for not at all. It excludes a TTL.
	History time.Duration `json:",omitempty"`

	// Tombstones makes a record without a value delete its key. The only input is then a Scan.
	Tombstones bool `json:",omitempty"`
	// KeyWithoutValue is true if the key can be computed for such a record. Otherwise the record is rejected.
	KeyWithoutValue bool `json:",omitempty"`
	// Captured is true if the records are the change events of a database.
	Captured bool `json:",omitempty"`
	// Duplicates is true for a database table without a key. Key is then CopyKey, and the inputs have no KeyExprs.
	Duplicates bool `json:",omitempty"`
	// Replicated is true if the records are those of a plan.Received source. The only input is then a Scan.
	Replicated bool `json:",omitempty"`
	// AdvancesWatermark makes captured rows count for the watermark of their source, because later operators go by it.
	AdvancesWatermark bool `json:",omitempty"`
	// Stamped makes the later timestamp win between the partitions of a topic. All input rows then have their records'
	// timestamps. It is not encoded, because no stored row depends on it.
	Stamped bool `json:"-"`
}

// CopyKey returns the key of a table with Duplicates: a digest of the row, and the number of its copy, from 1.
func CopyKey() []types.Field {
	return []types.Field{{Name: "_row", Type: types.Bytes.NotNull()}, {Name: "_copy", Type: types.Int.NotNull()}}
}

// Mirrored reports whether a table of change events keeps a private copy of the database's table.
func (l *Latest) Mirrored() bool {
	return l.Captured && (l.History > 0 || slices.ContainsFunc(l.Inputs, func(in *Input) bool { return in.Remove != nil }))
}

// Uses implements Node.
func (l *Latest) Uses() Uses {
	u := l.Exchange.Uses()
	for _, in := range l.Inputs {
		u.Columns = append(u.Columns, in.Fields...)
	}
	return u
}

func (l *Latest) derive(d *Deriver) Properties {
	p := d.results(&l.Exchange)
	p.Producers = []Operator{l}
	p.Unique = true
	p.Key = IDs(l.Results[:min(len(l.Key), len(l.Results))])
	return p
}

func (l *Latest) text(p *printer) string {
	return p.flag("of change events", l.Captured) + p.flag("replicated", l.Replicated) + p.duration("history", l.History)
}
