package run

import (
	"context"
	"strconv"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/internal/runtime/exec"
)

// The values of Operator.Kind.
const (
	KindSource   = "source"
	KindOperator = "operator"
)

// Operator is a source or an operator as users know it: with its helper exchanges, and with the stateless steps that
// follow it. Its counts are those of one exec.Profile.
type Operator struct {
	Kind, Name string // unique together
	Stage      string // the name in the plan, which lacks the number that makes Name unique
	// First and Last are the range of its stages in Profile.Stages. The last is its own, and the others are helpers.
	First, Last int
	States      []string // the states that it writes
	Emits       bool     // later steps read its results; otherwise they only go to a state

	RowsIn      int64 // records read, or rows received, before they are combined
	Retractions int64 // rows received earlier that were taken back
	RowsOut     int64 // records decoded, or results emitted, before the steps that follow
	Filtered    int64 // rows dropped by the steps that follow
	Rejected    int64 // rows rejected by the operator or by those steps
	Reads       int64 // keys looked up and scans begun, by it or by those steps
	Writes      int64 // keys written to or deleted from States
	Took        time.Duration
	Worked      time.Duration // see exec.Profile
}

// OperatorsIn groups the stages of a profile by operator, in their order.
func OperatorsIn(p exec.Profile) []Operator {
	all := operatorsOf(p.Plan)
	received := make([]plan.SentRows, len(p.Stages))
	for _, s := range p.Stages {
		for _, e := range s.Edges {
			to := &received[len(p.Plan.Sources)+e.To]
			to.Rows += e.Rows
			to.Retractions += e.Retractions
		}
	}
	for i := range all {
		op := &all[i]
		for n := op.First; n <= op.Last; n++ {
			s := &p.Stages[n]
			op.RowsIn += s.Records
			op.RowsOut += s.Emitted
			op.Filtered += s.Filtered
			op.Rejected += s.Rejected
			op.Took += s.Took
			op.Worked += p.Worked[n]
			op.Reads += s.Reads
			op.RowsIn += received[n].Rows
			op.Retractions += received[n].Retractions
		}
		for _, name := range op.States {
			op.Writes += p.Writes[name]
		}
	}
	return all
}

// logTotals logs what a term has read and written, for a run that ends before its metrics can be collected. The total of
// the writes includes those of timers, which belong to no operator.
func logTotals(log hclog.Logger, p exec.Profile) {
	if !log.IsDebug() || p.Batches == 0 {
		return
	}
	var reads, writes int64
	for _, op := range OperatorsIn(p) {
		reads += op.Reads
		log.Debug("totals of a stage", "kind", op.Kind, "name", op.Name, "rows_in", op.RowsIn, "retractions", op.Retractions,
			"reads", op.Reads, "writes", op.Writes, "seconds", op.Took.Seconds())
	}
	for _, n := range p.Writes { // order: they are added up
		writes += n
	}
	log.Debug("totals", "batches", p.Batches, "records", p.Records, "reads", reads, "writes", writes)
}

// operatorsOf returns the operators of a plan, without counts.
func operatorsOf(p *plan.Plan) (all []Operator) {
	first, taken := 0, map[[2]string]bool{}
	var states []string
	// add appends an operator that consists of the stages from first to last.
	add := func(last int, kind, name string, emits bool) {
		op := Operator{Kind: kind, Name: name, Stage: name, First: first, Last: last, States: states, Emits: emits}
		for n := 2; taken[[2]string{kind, op.Name}]; n++ {
			op.Name = name + "#" + strconv.Itoa(n)
		}
		all = append(all, op)
		taken[[2]string{kind, op.Name}] = true
		first, states = last+1, nil
	}
	for i, s := range p.Sources {
		add(i, KindSource, s.ID, true)
	}
	for i, e := range p.Exchanges {
		for _, st := range compute.StatesOf(e) {
			states = append(states, st.Schema.Name)
		}
		if !e.Helper {
			add(len(p.Sources)+i, KindOperator, e.Name, e.Next != nil)
		}
	}
	for i, q := range p.Persists {
		states = append(states, q.Schema.Name)
		add(len(p.Sources)+len(p.Exchanges)+i, KindOperator, q.Name, q.Next != nil)
	}
	return all
}

// DiskBytes sums the sizes of the operator's states. ok is false if it has none, or if one of the sizes is not known.
func (op *Operator) DiskBytes(sizes map[string]int64) (sum int64, ok bool) {
	for _, name := range op.States {
		var size int64
		if size, ok = sizes[name]; !ok {
			break
		}
		sum += size
	}
	return sum, ok
}

// DiskBytes returns the estimated disk space of each state of a profile's plan. It leaves out the states whose size is
// not known. The caller must not modify the result.
func (s *Supervisor) DiskBytes(ctx context.Context, p exec.Profile) map[string]int64 {
	return s.sizes.get(ctx, s.store, p.Plan)
}

const (
	// sizesFor is how long estimates are reused, because in a cluster each is a request to every slot.
	sizesFor = 2 * time.Second
	// sizesWait is how long a caller waits for new estimates before it takes the previous ones. A disk or a slot that
	// hangs must not hold up the metrics that report it.
	sizesWait = time.Second
	// sizesTimeout ends the requests to slots that do not answer.
	sizesTimeout = 3 * time.Second
)

// stateSizes caches the estimates of the states' disk space.
type stateSizes struct {
	mu      sync.Mutex // guards the fields below; a leaf
	until   time.Time
	byState map[string]int64 // replaced, never modified
	pending chan struct{}    // closed when the running estimate ends; nil if there is none
}

func (c *stateSizes) get(ctx context.Context, store *Store, p *plan.Plan) map[string]int64 {
	c.mu.Lock()
	if c.pending == nil && !time.Now().Before(c.until) {
		c.pending = make(chan struct{})
		go c.refresh(context.WithoutCancel(ctx), store, p)
	}
	pending := c.pending
	c.mu.Unlock()
	if pending != nil {
		select {
		case <-pending:
		case <-ctx.Done():
		case <-time.After(sizesWait):
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.byState
}

func (c *stateSizes) refresh(ctx context.Context, store *Store, p *plan.Plan) {
	ctx, cancel := context.WithTimeout(ctx, sizesTimeout)
	defer cancel()
	sizes := estimateSizes(ctx, store, p)
	c.mu.Lock()
	defer c.mu.Unlock()
	close(c.pending)
	c.byState, c.pending = sizes, nil
	if sizes != nil {
		c.until = time.Now().Add(sizesFor)
	}
}

// estimateSizes returns the estimated disk space of each state of p, or nil if the store is not open.
func estimateSizes(ctx context.Context, store *Store, p *plan.Plan) map[string]int64 {
	snap, err := store.Snapshot()
	if err != nil {
		return nil
	}
	defer snap.Close() //nolint:errcheck // nothing was written
	sizes := map[string]int64{}
	for _, schema := range compute.SchemasOf(p) {
		if size, err := snap.DiskBytes(ctx, schema.Name); err == nil {
			sizes[schema.Name] = size
		}
	}
	return sizes
}
