package rel

import "fmt"

// This file holds the operators that pass rows on without adding the fields of other rows.

// Sort orders the rows of each batch, in one task. Equal rows keep their order.
type Sort struct {
	Shuffle
	Order Ordering
}

func (s *Sort) derive(d *Deriver) Properties { return d.forwarded(s) }
func (s *Sort) text(*printer) string         { return "by " + s.Order.Text }

// Limit forwards the first Rows rows of each key in each batch.
type Limit struct {
	Shuffle
	Rows int64
}

func (l *Limit) derive(d *Deriver) Properties { return d.forwarded(l) }
func (l *Limit) text(*printer) string         { return fmt.Sprintf("%d rows", l.Rows) }

// Repartition spreads rows over Tasks tasks: by key, or evenly if the inputs have no key.
type Repartition struct {
	Shuffle
	Tasks int
}

func (r *Repartition) derive(d *Deriver) Properties { return d.forwarded(r) }
func (r *Repartition) text(*printer) string         { return fmt.Sprintf("into %d", r.Tasks) }

// Dedup forwards the first row of each key. With Last it forwards each key's last row, and its results are updating.
// Rows keep their order.
type Dedup struct {
	Shuffle
	Last bool `json:",omitempty"`
	// OfSource says that it belongs to a stream in SQL, whose queries take its results for the records.
	OfSource bool `json:",omitempty"`
	// Stamped is as in Latest. It needs Last.
	Stamped bool `json:"-"`
}

func (u *Dedup) derive(d *Deriver) Properties {
	p := d.forwarded(u)
	if u.Last {
		p.Producers = []Operator{u}
	}
	// After its first row has expired, a key can appear again.
	if key, ok := u.ownKey(); ok && (u.Last || u.State.TTL == nil) && !u.NullKeys.MayPass() {
		p.Key, p.Unique = key, true
	}
	return p
}

func (u *Dedup) text(p *printer) string { return p.flag("keep last", u.Last) }

// Events turns the changes of a stream into an append-only stream. Its only Result names the operation. Without a Key,
// all "delete"s of a batch precede its "insert"s. With one, each key has one "upsert" or "delete" in a batch, and the
// rows of an updating input are kept in a State.
type Events struct {
	Shuffle
	// Retained names the state that holds the rows to retract, if there is no State to name it after.
	Retained string
	// NeedsKey is the number of leading key fields that must not be null, because a sink deletes by them.
	NeedsKey int `json:",omitempty"`
	// FillsSink says that the events feed a plan.QuerySink, so that a migration sends events for the rows that it
	// recomputes.
	FillsSink bool `json:",omitempty"`
	// ChecksKey says that the steps before it check that sink's key. A row that fails there holds the sink, under any policy.
	ChecksKey bool `json:",omitempty"`
	// UniqueFor names a sink for which two current rows with the same key stop the run. It does not affect the results.
	UniqueFor string `json:"-"`
}

func (e *Events) derive(d *Deriver) Properties {
	p := d.results(&e.Exchange)
	p.Bounded = !d.Retracted(e) || e.Forgets > 0
	return p
}

func (*Events) text(*printer) string { return "" }
