package plan

import (
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/state"
)

// Exchange is a boundary between stages. It collects the deltas that earlier tasks have added to TaskContext.Out, does
// with them what its Kind says, and passes the resulting rows to the tasks of the next stage.
type Exchange struct {
	// Name identifies the exchange in errors, metrics and the location of rejected rows.
	Name string
	// Kind says what happens to the deltas.
	Kind ExchangeKind
	// Custom is set if the deltas are those of an agg.Combine, agg.Reduce or agg.Fold.
	Custom CustomAggregate
	// Ordered gives each key its deltas by their order keys, instead of in task order. See package roworder.
	Ordered bool
	// NullKeys is read whenever an operator or a task of a join, a lookup or a deduplication is created.
	NullKeys NullKeys
	// OfSink is an index in Plan.Sinks if the exchange only sorts the records of that sink, and otherwise nil.
	OfSink *int

	// Next creates a task of the next stage. It is nil if nothing reads the exchange's rows.
	Next func() StageTask
	// Retract creates a task that takes the results which a batch replaces or deletes, encoded as for Next. It runs
	// them through the same steps, and sends them to later exchanges as retractions. It is nil unless such an exchange
	// needs them, and it requires Next.
	Retract func() StageTask
	// SharesTasks allows one task of Next, and one of Retract, to take the rows of several consecutive shards. It
	// promises that no result depends on which rows share a task, except for the location of a rejected row or an
	// error. The rows of a PairTask must then stay valid beyond their shard. It excludes a Lookup.
	SharesTasks bool
	// Total, if set, makes the only row of an aggregate without groups exist from the first batch on. It requires a
	// Fold or a Process.
	Total *Total
	// WithoutRows is set for an aggregate without groups in a Query. It creates the task that replaces those of Next in a
	// call that sends it no rows. That task is like one of Query.NewTask, or nil if there is no result.
	WithoutRows func() (Task, error)
	// Deletable is nil unless users can delete keys of the exchange.
	Deletable *Deletable
	// Producers names the exchanges whose results it retracts when they change. Only messages depend on it.
	Producers []string

	// Helper marks an exchange that does part of the work of the following one, such as keeping a copy of its input.
	// Statistics show them as one operator, and leave out the helpers that no operator follows.
	Helper bool
	// Upstream lists the earlier exchanges that this one must wait for. If it is nil, it waits for all of them.
	Upstream *Upstream
	// Parallel limits how many shards run at once. Zero means one for each core. No result depends on it.
	Parallel int
	// FormatKey formats an encoded key for error messages. If it is nil, keys are shown in hexadecimal.
	FormatKey func(key []byte) string
	// KeyColumns describes the keys that tasks pass to TaskContext.Keys, in the user's names. They lack the columns of the
	// operator's own windows. If it is nil, no key is reported as hot.
	KeyColumns []state.Column
}

// ExchangeKind is one of *Shuffle, *Fold, *Process and *Lookup.
//
//sumtype:decl
type ExchangeKind interface{ isExchangeKind() }

// MergeFunc appends the combination of delta a and the later delta b to dst. It must be associative.
type MergeFunc = func(dst, a, b []byte) ([]byte, error)

// Shuffle groups the deltas of one batch by key and stores nothing. The next stage gets each key once, with its merged
// delta. Repartitioning, sorting, and aggregates and joins within a batch use it.
type Shuffle struct {
	// Merge combines the deltas of a key. If it is nil, they are concatenated.
	Merge MergeFunc
	// Divisible allows the concatenated deltas of a key to reach the next stage in several parts, so that they need not
	// fit in memory. It requires a nil Merge.
	Divisible bool
	// Previews, if not zero, is the index of a later exchange. In a batch in which the shuffle has deltas of its own,
	// it also gets those that have been sent to the later exchange so far, after its own. Package cdc uses it when a
	// primary key changes, to see the changes that the batch is about to make to the old row.
	Previews int
}

// Fold merges the deltas of each key, and applies the result to the key's row with State.Update. State.Emit says which
// rows the next stage gets. Aggregates over append-only streams and tables of latest rows use it.
type Fold struct {
	// Merge combines the deltas of a key. If it is nil, they are concatenated.
	Merge MergeFunc
	// State holds one row for each key.
	State *State
}

// Process calls an Operator for each key that has deltas or whose timer fires. The next stage gets what the operator
// emits. Joins, top-N, sessions, TTLs and everything that takes retractions use it.
type Process struct {
	// NewOperator creates an operator for one goroutine.
	NewOperator func() Operator
	// Changes, unless it is NoChanges, says that the deltas are encoded Change values, and in which order the operator
	// reads them from KeyContext.Changes.
	Changes ChangeOrder
	// Combine, if set, merges two deltas, in either order, into one with the same effect. See Exchange.Combiner.
	Combine MergeFunc
	// NewRecombiner, if set, is used in a batch that sorts the rows. It gets TaskContext.Uncombined, and may return nil.
	NewRecombiner func(uncombined []string) Recombiner

	// State holds the operator's private value for each key. It has no windows, and its Update and Emit are not used.
	State *State
	// Index holds the ordered rows of each key, which the operator reads and writes through KeyContext.Index. If it is
	// nil, any such rows are stored in State, next to the values.
	Index *State
	// IndexOnly says that the operator stores no values in State, so the executor need not read any.
	IndexOnly bool
	// Shared names the Index of an earlier exchange with the same keys, which the operator reads through
	// KeyContext.Shared. It may be empty.
	Shared string
	// Output holds the results that users can query, which the operator writes through KeyContext.Output. It may be
	// nil.
	Output *State
	// Maps has the MapName of each map that the operator can pass to KeyContext.MapChanged.
	Maps []string
	// Alarm, if set, is the State of a later Process with the same keys, which gives this operator a second clock. When
	// a key's timer fires there, the key first gets an appended Change with an empty row here.
	Alarm *State
}

// Lookup holds rows back until the batch has updated a state that the next stage reads. It does not group them: each
// task that has sent deltas is followed by one task of the next stage, which takes them in their original order. The
// TaskContext.Shard of that task is the position of its sender among those tasks.
type Lookup struct {
	// State names the state in which the next stage looks up the keys of the deltas. A cluster fetches those rows from
	// the slots that hold them.
	State string
	// Call, if set, supplies those rows. State is then only the name under which the next stage reads them.
	Call *Call
	// Guard is nil unless the pipeline has the policy fail_view.
	Guard *LookupGuard
}

func (*Shuffle) isExchangeKind() {}
func (*Fold) isExchangeKind()    {}
func (*Process) isExchangeKind() {}
func (*Lookup) isExchangeKind()  {}

// NewExchange returns a Shuffle. The Install functions of the packages under internal/op give it another kind.
func NewExchange(name string, merge MergeFunc) *Exchange {
	return &Exchange{Name: name, Kind: &Shuffle{Merge: merge}, FormatKey: value.KeyText}
}

// Process returns the exchange's kind if that is a Process, and otherwise nil.
func (e *Exchange) Process() *Process {
	p, _ := e.Kind.(*Process)
	return p
}

// IsLookup reports whether the exchange is a Lookup.
func (e *Exchange) IsLookup() bool {
	_, is := e.Kind.(*Lookup)
	return is
}

// NewOperator returns a new operator of a Process, and nil for other kinds.
func (e *Exchange) NewOperator() Operator {
	if p := e.Process(); p != nil {
		return p.NewOperator()
	}
	return nil
}

// Merger returns the Merge of a Shuffle or a Fold, and nil for other kinds.
func (e *Exchange) Merger() MergeFunc {
	switch kind := e.Kind.(type) {
	case *Shuffle:
		return kind.Merge
	case *Fold:
		return kind.Merge
	case *Process, *Lookup:
	}
	return nil
}

// Previewed returns Shuffle.Previews, and 0 for other kinds.
func (e *Exchange) Previewed() int {
	if s, is := e.Kind.(*Shuffle); is {
		return s.Previews
	}
	return 0
}

// OwnState returns the State of a Fold or a Process, and nil for other kinds. It has the exchange's keys and its clock.
func (e *Exchange) OwnState() *State {
	switch kind := e.Kind.(type) {
	case *Fold:
		return kind.State
	case *Process:
		return kind.State
	case *Shuffle, *Lookup:
	}
	return nil
}

// OutputState returns Process.Output, and nil for other kinds.
func (e *Exchange) OutputState() *State {
	if p := e.Process(); p != nil {
		return p.Output
	}
	return nil
}

// IndexState returns Process.Index, and nil for other kinds.
func (e *Exchange) IndexState() *State {
	if p := e.Process(); p != nil {
		return p.Index
	}
	return nil
}

// Rows returns the state that holds the exchange's results: OutputState if there is one, and otherwise OwnState.
func (e *Exchange) Rows() *State {
	if output := e.OutputState(); output != nil {
		return output
	}
	return e.OwnState()
}

// Private lists the states that only the exchange's operator reads. Ledger entries have no digests of them.
func (e *Exchange) Private() []*State {
	switch p := e.Process(); {
	case p == nil:
		return nil
	case p.Index == nil:
		return []*State{p.State}
	default:
		return []*State{p.State, p.Index}
	}
}
