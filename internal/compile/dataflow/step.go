package dataflow

import (
	"slices"
	"time"

	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/expr"
	"github.com/tridentd/tridentd/internal/plan"
)

// Step is an operation on the rows of one task. Its expressions have passed Env.Check.
//
// Filter, Set, FlatMap, TableLookup and Peek pass rows to the next step. Fork, Combine, Upsert, Send, Write and Answer
// end a branch.
//
//sumtype:decl
type Step interface {
	// markUsed marks the columns that the step needs in order to fill those that later steps read. The columns that
	// the step reads in any case were marked when it was created.
	markUsed()
}

// Branch is a list of steps, of which the last one, and no other, ends it.
type Branch []Step

func markUsed(branches []Branch) {
	for _, b := range branches {
		for _, s := range slices.Backward(b) {
			s.markUsed()
		}
	}
}

// Site is the position of a step in its branch.
type Site struct {
	// Label names the step in errors and rejected rows. It also seeds random numbers and may name a stage, so it must
	// not change between releases.
	Label string
	Frame *Frame // of the incoming rows
	// Scope resolves the names in the step's expressions. It adds no columns, so tasks may use it concurrently.
	Scope *expr.Scope
}

// Filter keeps the rows for which a condition is true.
type Filter struct {
	Site
	Condition *expr.Expr
}

// Set computes columns. Each expression sees the row as it was before the step.
type Set struct {
	Site
	Exprs []*expr.Expr
	Into  []int // the column of each expression, from Env.Define or Env.Temporary
}

// FlatMap makes one row for each element of a list.
type FlatMap struct {
	Site
	List *expr.Expr
	Next *Frame // of the outgoing rows
	Into int    // the column of Next that holds the element
}

// FlatMap returns a FlatMap step and moves e to its outgoing rows, which have all previous fields and the element.
func (e *Env) FlatMap(label string, list *expr.Expr, element Field) *FlatMap {
	m := &FlatMap{Site: e.Site(label, list), List: list, Next: &Frame{parent: e.Frame, byParent: map[int]int{}}}
	before := e.Scope
	e.Frame, e.Scope = m.Next, expr.NewScope()
	for _, name := range before.Names() {
		f, _ := before.Lookup(name)
		e.Scope.Set(name, e.field(m.Next.inherit(f.Index)))
	}
	e.Scope.Unknown = e.undeclared
	m.Into = e.Define(element.Name, element.Type)
	return m
}

func (m *FlatMap) markUsed() {
	for _, c := range m.Next.Columns {
		if c.Used && c.Origin == FromParent {
			m.Frame.Columns[c.Parent].Used = true
		}
	}
}

// Peek logs the first rows of each batch. It must not change any result, so it shows only columns that are filled
// anyway: decoding a field for its sake could reject a record or change what a state stores.
type Peek struct {
	Frame   *Frame
	Log     *plan.Peek
	Names   []string
	Columns []int // of each name

	env *Env
}

// Peek returns a Peek step that shows nothing yet. Call Show or ShowAll after Graph.Finish.
func (e *Env) Peek(log *plan.Peek) *Peek { return &Peek{Frame: e.Frame, Log: log, env: e.Clone()} }

// Show adds a field to those shown. It returns false if the field has no values at run time.
func (p *Peek) Show(name string) bool {
	f, ok := p.env.Scope.Lookup(name)
	if !ok || !p.Frame.available(f.Index) {
		return false
	}
	p.Names, p.Columns = append(p.Names, name), append(p.Columns, f.Index)
	return true
}

// ShowAll shows every field that has values, including undeclared ones that only later steps name.
func (p *Peek) ShowAll() {
	all := append(p.env.Scope.Names(), Names(p.env.Stage.Root.Columns)...)
	slices.Sort(all)
	for _, name := range slices.Compact(all) {
		if name != "" && !IsProperty(name) {
			p.Show(name)
		}
	}
}

// Fork passes the rows to each of several branches, in order.
type Fork struct{ Branches []Branch }

// Write encodes rows as the records of a sink.
type Write struct {
	Site
	Sink    int // in Graph.Sinks
	Names   []string
	Columns []int      // of each name
	Key     *expr.Expr // the record's key; nil for none

	// Remove selects the rows that delete a row of the sink; nil for none. Their records have no value, and their key
	// is a JSON object of the fields RemoveKey, which are indices in Names.
	Remove    *expr.Expr
	RemoveKey []int
	// Tombstone makes such a record keep the key that Key computes instead.
	Tombstone bool

	// Plain writes the only column as the record's value, and a null as a record without a value. With Text, the value
	// must be UTF-8.
	Plain, Text bool
	Envelope    *Envelope // nil for none

	// Folder names the directory of a row by the time in the column FolderTime; nil if the sink has no directories.
	// All times of one hour share a directory. A null is passed as the zero time.
	Folder     func(time.Time) string
	FolderTime int

	// NewWriter returns one task's encoder of the given columns. If it is nil, rows are written as JSON objects.
	NewWriter func(columns []*vec.Column) RowWriter
	// NewValidator, if it is not nil, returns one task's check of encoded rows, or nil. An error rejects the row.
	NewValidator func() func(row []byte) error
}

// Envelope computes the parts of a record other than its key and value. Nil expressions keep the defaults.
type Envelope struct {
	Topic, Timestamp *expr.Expr
	Headers          []Header
}

// Header computes one header of a record. A null omits the header.
type Header struct {
	Name  string
	Value *expr.Expr
}

// RowWriter encodes the rows of a fixed set of columns.
type RowWriter interface {
	// Write appends row i to dst and returns the extended slice, even with an error. An error rejects the row.
	Write(dst []byte, i int) ([]byte, error)
}

// Answer returns the rows to the caller of a query.
type Answer struct {
	Frame   *Frame
	Columns []int // as Query.Columns
}

func (*Filter) markUsed() {}
func (*Set) markUsed()    {}
func (*Peek) markUsed()   {}
func (f *Fork) markUsed() { markUsed(f.Branches) }
func (*Write) markUsed()  {}
func (*Answer) markUsed() {}
