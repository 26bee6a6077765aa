package plan

import "github.com/tridentd/tridentd/batch"

// RowFiller computes states from the stored rows of others. Package fillplan decides when a migration uses it.
type RowFiller interface {
	// Operators describes the operators that have states. Each follows those that it depends on.
	Operators() []FillOperator
	// Step returns a plan in which some operators get their FillOperator.Rows. Each of its sources has Source.Results.
	Step(FillStep) (*Plan, []Tolerated)
}

// FillOperator says what the states of one operator depend on. Operators are named after the owners of their states.
type FillOperator struct {
	Name string
	// Rows names the operators of which it needs only the results that have not been retracted.
	Rows []string
	// Past names the other operators upstream, and Sources the sources whose records it needs. Both may leave out what
	// those operators depend on in turn.
	Past, Sources []string
	// Index names the index that a join shares with others, or is empty. Rows includes its input.
	Index string
	// FromRows says when it is computed from Rows.
	FromRows FromRows
	// Results says which of its own results can be read from its states.
	Results StoredResults
	// ClosesWindows says that a row becomes a result only when the watermark closes its window.
	ClosesWindows bool
	// Forgets says that it drops the rows of closed windows after their retention, so a fill must say when they closed.
	Forgets bool
	// ReadsSessions says that some of Rows are sessions. Those are retained in event time, so a backlog can make their
	// operator drop them long before this one does.
	ReadsSessions bool
	// NumbersRows says that the identities of its results depend on the order of its input.
	NumbersRows bool
	// Views lists, for some of Rows, the views that keep all results of that operator, with all columns that this one
	// reads.
	Views map[string][]string
}

// FromRows says when an operator is computed from stored rows.
type FromRows uint8

const (
	// NeverFromRows is for an operator that depends on when its rows arrived.
	NeverFromRows FromRows = iota
	// FromRowsIfNeeded prefers a replay, if that reproduces the rows upstream.
	FromRowsIfNeeded
	// AlwaysFromRows is for a function of current rows alone.
	AlwaysFromRows
)

// StoredResults says which results of an operator can be read from its states.
type StoredResults uint8

// The kinds of StoredResults.
const (
	NoResults       StoredResults = iota
	AllResults                    // all that have not been retracted
	RetainedWindows               // those of each window, until its retention ends
)

// FillStep is a request to a RowFiller.
type FillStep struct {
	// States names all states of the operators to compute.
	States []string
	// Views has the view to read in place of an operator, by the name of that operator: see FillOperator.Views.
	Views map[string]string
	// Watermarks has, by the name of its own state, the watermark by which an operator has closed its stored sessions.
	Watermarks map[string]int64
	// Tolerant is for a pipeline in SQL that stops at a failing row. The plan instead keeps such rows in failure states
	// until they are retracted, because its input is incomplete at first. Those states must be empty in the end.
	Tolerant bool
}

// IdlePlan returns a plan with an exchange that does nothing in the place of each given one.
func IdlePlan(exchanges []*Exchange) *Plan {
	p := new(Plan)
	for _, e := range exchanges {
		p.Exchanges = append(p.Exchanges, NewExchange(e.Name, nil))
	}
	return p
}

// AddResultsSource adds a source whose records are the stored results of e. They reach the tasks of next through the
// exchange with the given index, which must be idle. The caller sorts the sources.
func AddResultsSource(p *Plan, e *Exchange, index int, next func() StageTask) {
	p.Exchanges[index].Kind = new(Lookup)
	p.Exchanges[index].Next = next
	newTask := func() Task { return &resultsTask{name: e.Name, index: index} }
	p.Sources = append(p.Sources, &Source{ID: e.Rows().Schema.Name, Results: e, NewTask: newTask})
}

// resultsTask is the task of a source with Source.Results.
type resultsTask struct {
	name  string
	index int
	out   *Deltas
}

// Begin implements Task.
func (t *resultsTask) Begin(tc *TaskContext) error {
	t.out = tc.Out[t.index]
	return nil
}

// Process implements Task.
func (t *resultsTask) Process(c *batch.Chunk) error {
	for i := range c.Records {
		if err := t.out.Add(c.Records[i].Key, c.Records[i].Value); err != nil {
			return batch.NewError(batch.Permanent, batch.CodeBatchTooLarge, t.name, err, "")
		}
	}
	return nil
}

// End implements Task.
func (*resultsTask) End() error { return nil }
