package rel

import (
	"fmt"
	"strings"
	"time"

	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/plan"
)

// RowStep is a Node with one input that works on the rows of one task.
//
//sumtype:decl
type RowStep interface {
	Node
	// Own returns the part that all such nodes share.
	Own() *Step
}

// Step is the part that all nodes with one input share.
type Step struct {
	From Node `json:"-"`
	// Label names the step in errors and rejected rows. It also seeds random numbers, so it must not change between
	// releases.
	Label string `json:",omitempty"`
}

// Own implements RowStep.
func (s *Step) Own() *Step { return s }

// Defines implements Node.
func (*Step) Defines() []Column { return nil }

// Uses implements Node.
func (*Step) Uses() Uses { return Uses{} }

func (s *Step) link(f func(Node) Node)       { s.From = f(s.From) }
func (s *Step) derive(d *Deriver) Properties { return s.after(d) }
func (*Step) text(*printer) string           { return "" }

// after returns the properties of the input's rows after the step has evaluated the expressions for them.
func (s *Step) after(d *Deriver, evaluated ...*scalar.Expr) Properties {
	p := d.Of(s.From)
	p.Bounded = true
	for _, e := range evaluated {
		p.Deterministic = p.Deterministic && e.Deterministic()
	}
	return p
}

// Filter keeps the rows for which a condition is true.
type Filter struct {
	Step
	Condition *scalar.Expr
}

// Uses implements Node.
func (f *Filter) Uses() Uses                   { return exprs(f.Condition) }
func (f *Filter) derive(d *Deriver) Properties { return f.after(d, f.Condition) }
func (f *Filter) text(p *printer) string       { return p.exprs(f.Condition) }

// Project computes columns. It evaluates an expression even if nothing reads its column, because a failure rejects the
// row.
type Project struct {
	Step
	Exprs []*scalar.Expr
	Into  []Column // the column of each expression
}

// Defines implements Node.
func (s *Project) Defines() []Column { return s.Into }

// Uses implements Node.
func (s *Project) Uses() Uses                   { return exprs(s.Exprs...) }
func (s *Project) derive(d *Deriver) Properties { return s.after(d, s.Exprs...) }
func (s *Project) text(p *printer) string       { return p.exprs(s.Exprs...) }

// Unnest makes one row for each element of a list, or for each member of an object.
type Unnest struct {
	Step
	List    *scalar.Expr
	Element Column
}

// Defines implements Node.
func (u *Unnest) Defines() []Column { return []Column{u.Element} }

// Uses implements Node.
func (u *Unnest) Uses() Uses             { return exprs(u.List) }
func (u *Unnest) text(p *printer) string { return p.exprs(u.List) }

func (u *Unnest) derive(d *Deriver) Properties {
	p := u.after(d, u.List)
	p.Unique, p.Key = false, nil
	return p
}

// TableLookup adds the columns of the matching row of a static table. Without a match they are null.
type TableLookup struct {
	Step
	Table *Table `json:"-"`
	Key   *scalar.Expr
	Inner bool // drop the rows without a match
	Reads []TableRead
}

// TableRead is a column that a TableLookup copies from the table's column From.
type TableRead struct {
	Column
	From ColumnID
}

// Defines implements Node.
func (l *TableLookup) Defines() (all []Column) {
	for _, r := range l.Reads {
		all = append(all, r.Column)
	}
	return all
}

// Uses implements Node.
func (l *TableLookup) Uses() Uses             { return exprs(l.Key) }
func (l *TableLookup) link(f func(Node) Node) { l.From, l.Table = f(l.From), f(l.Table).(*Table) }

func (l *TableLookup) derive(d *Deriver) Properties {
	p := l.after(d)
	p.Deterministic = false // the table has versions
	return p
}

func (l *TableLookup) text(p *printer) string {
	return l.Table.Name + " by " + p.exprs(l.Key) + p.flag("inner", l.Inner)
}

// SetTime gives an event time to rows that have none. The expression must have the same value for all rows of one result
// of the stage's operator, and on all paths of the stage. A row for which it is null is rejected.
type SetTime struct {
	Step
	Time *scalar.Expr
}

// Uses implements Node.
func (s *SetTime) Uses() Uses             { return exprs(s.Time) }
func (s *SetTime) text(p *printer) string { return p.exprs(s.Time) }

func (s *SetTime) derive(d *Deriver) Properties {
	p := s.after(d, s.Time)
	p.Timed, p.CanBeLate = true, true
	return p
}

// GetTime copies the event time of the rows to a column.
type GetTime struct {
	Step
	Into Column
	// At most one of these makes it another time. Plus is added to the event time. Window selects the last instant of the
	// tumbling window that contains it. OfBatch selects the batch timestamp.
	Plus    time.Duration `json:",omitempty"`
	Window  *plan.Windows `json:",omitempty"`
	OfBatch bool          `json:",omitempty"`
}

func (g *GetTime) derive(d *Deriver) Properties {
	p := g.after(d)
	p.Deterministic = p.Deterministic && !g.OfBatch
	return p
}

// Defines implements Node.
func (g *GetTime) Defines() []Column { return []Column{g.Into} }

// NewValues makes an updating stream append-only: each new value of a row is a new row, and deletes are dropped. It
// does no work at run time.
type NewValues struct{ Step }

func (n *NewValues) derive(d *Deriver) Properties {
	p := n.after(d)
	if p.Updating() {
		p.Producers = nil
		p.Unique = false
		p.Key = nil
	}
	return p
}

// Late has the rows of From that are late for the operator at the end of the given Exit.Path. Without such a node,
// those rows are rejected. Sessions have LateRows instead.
type Late struct {
	Step
	Path int
}

func (l *Late) text(*printer) string { return fmt.Sprintf("on path %d", l.Path) }

// Peek logs the first rows of each batch. It must not change any result, so it does not count as a use of the columns
// that it shows: decoding a field for its sake could reject a record or change what a state stores.
type Peek struct {
	Step
	Log   *plan.Peek
	Shows []Column
}

func (k *Peek) text(p *printer) string { return p.columns(IDs(k.Shows)...) }

// Exit is the end of one path through the steps of a task, where rows enter an operator or leave the plan.
type Exit struct {
	Step
	// Path numbers the exits of a plan. A task passes each record through its paths in this order, which decides the
	// order of the rows that one record gives.
	Path int
	// Parallel limits how many tasks of the stage run at once; 0 means no limit.
	Parallel int `json:",omitempty"`
}

// End implements Output.
func (e *Exit) End() *Exit { return e }

// Output is a Node through which rows leave the plan.
//
//sumtype:decl
type Output interface {
	Node
	// End returns the part that all outputs share.
	End() *Exit
}

// Write encodes the rows of one path as records of a sink.
type Write struct {
	Exit
	Sink   string
	Fields []Column     // under the names that they are written with
	Key    *scalar.Expr `json:",omitempty"` // the record's key; nil for none
	// KeyFields replaces Key if the key has a schema. If its only field is null, the record has no key.
	KeyFields []KeyField `json:",omitempty"`

	// Remove selects the rows that delete a row of the sink; nil for none. Their records have no value, and their key
	// is a JSON object of the fields RemoveKey, which are indices in Fields.
	Remove    *scalar.Expr `json:",omitempty"`
	RemoveKey []int        `json:",omitempty"`
	// Tombstone makes such a record keep the key that Key computes instead.
	Tombstone bool `json:",omitempty"`

	// Plain writes the only field as the record's value, and a null as a record without a value. With Text, the value
	// must be UTF-8.
	Plain, Text bool `json:",omitempty"`

	// These compute the other parts of a record. Nil expressions keep the defaults.
	Topic, Timestamp *scalar.Expr `json:",omitempty"`
	Headers          []Header     `json:",omitempty"`

	FolderTime ColumnID `json:",omitempty"` // the time that selects a row's directory; 0 if the sink has none

	// TakesEmptyTotal makes the sink get the row of a total that has no input rows. No stored row depends on it.
	TakesEmptyTotal bool `json:"-"`
}

// KeyField computes one field of a record's key.
type KeyField struct {
	Name  string
	Value *scalar.Expr
}

// Header computes one header of a record. A null omits the header.
type Header struct {
	Name  string
	Value *scalar.Expr
}

// Uses implements Node.
func (w *Write) Uses() Uses {
	u := exprs(w.Key, w.Remove, w.Topic, w.Timestamp)
	for _, h := range w.Headers {
		u.Exprs = append(u.Exprs, h.Value)
	}
	for _, f := range w.KeyFields {
		u.Exprs = append(u.Exprs, f.Value)
	}
	u.Columns = append(IDs(w.Fields), w.FolderTime)
	return u
}

func (w *Write) text(p *printer) string {
	var keys, headers strings.Builder
	for _, f := range w.KeyFields {
		keys.WriteString(p.option("key "+f.Name, p.exprs(f.Value)))
	}
	for _, h := range w.Headers {
		headers.WriteString(p.option("header "+h.Name, p.exprs(h.Value)))
	}
	return w.Sink + " " + p.columns(IDs(w.Fields)...) + p.option("key", p.exprs(w.Key)) + keys.String() +
		p.option("remove if", p.exprs(w.Remove)) + p.option("topic", p.exprs(w.Topic)) +
		p.option("timestamp", p.exprs(w.Timestamp)) + p.option("directory by", p.columns(w.FolderTime)) + headers.String()
}

// Answer returns the rows to the caller of a query.
type Answer struct {
	Exit
	Fields []Column
	// Deferred ends a stream that only readers take. Batches drop its rows, and operators store what its fields need.
	Deferred bool `json:",omitempty"`
}

// Uses implements Node.
func (a *Answer) Uses() Uses             { return Uses{Columns: IDs(a.Fields)} }
func (a *Answer) text(p *printer) string { return p.columns(IDs(a.Fields)...) }
