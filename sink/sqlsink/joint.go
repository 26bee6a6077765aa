package sqlsink

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/client/sinkport"
	"github.com/tridentd/tridentd/sink"
)

// The sinks of one connection write a batch in one transaction. They then see each other's rows, and never wait for
// each other's locks. joint_order.go has the order in which they write.

// address returns a string that is equal for sinks that connect to a database in the same way. It is empty if the sink
// cannot share a transaction.
func (s *Sink) address() string {
	if s.cfg.Divided || s.cfg.Dialect != nil {
		return ""
	}
	return s.connection
}

// Connection implements sinkport.Joiner.
func (s abilities) Connection() string {
	address := s.address()
	var same, others []*Sink
	for _, peer := range slices.Concat(s.earlier, s.later) {
		if peer.address() == address {
			same = append(same, peer)
		} else if peer.cfg.URL != "" && !peer.cfg.Divided {
			others = append(others, peer)
		}
	}
	if len(same) == 0 && !s.cascadesToItself() {
		return ""
	}
	// A constraint that involves a sink of another connection relies on commits in the order of the pipeline.
	for _, own := range append(same, s.Sink) {
		if slices.ContainsFunc(others, func(o *Sink) bool { return own.shape.triggered || own.refersTo(o) || o.refersTo(own) }) {
			return ""
		}
	}
	return address
}

// Relation implements sinkport.Joiner.
func (s abilities) Relation(other sink.Sink) sinkport.Relation {
	switch o, ok := other.(*Sink); {
	case ok && o.unlocated && strings.EqualFold(o.cfg.bareTable(), s.cfg.bareTable()):
		return sinkport.Tied // its URL may lead to this database
	case !ok, !s.hasDatabaseOf(o), s.shape.identity == "":
	case s.met && o.met && s.sharesRowsWith(o):
		return sinkport.SameRows
	case o.shape.identity == s.shape.identity, s.refersTo(o), o.refersTo(s.Sink):
		return sinkport.Tied
	case o.shape.identity == "" && o.cfg.Table == s.cfg.Table: // the table has been created since o looked for it
		return sinkport.Tied
	}
	return sinkport.Unrelated
}

// joint is the transaction of several sinks.
type joint struct {
	members   []*member // the members that write, in the order of the pipeline
	delivered []*member // the members whose tables already have their output
	// enter is called for each member when a transaction has begun.
	enter func(s *Sink, ctx context.Context, tx *transaction) error

	tx        *transaction // nil while none is open
	current   *member      // the member that a refusal or an error is about
	remaining []step       // the steps after the current one
	order     order
	reuser    *member // the member whose refused rows have led to the order deletesFirst
	movesLast bool    // the rows in member.taken follow the other rows of their table
	// violation is the error of a deferred constraint at the end of the batch. Once it is set, the batch is written
	// again with those constraints checked in each step, to find the rows that violate them.
	violation error
}

// member is a sink with its output for a batch.
type member struct {
	*Sink
	index     int // among the arguments of newJoint
	output    *sink.Output
	pending   bool            // see sinkport.Member
	delivered bool            // likewise
	lacks     map[string]bool // if it is delivered: the keys of the rows that the table has refused

	// These are set in each transaction.
	rekeys    bool                // it deletes its former keys
	removes   bool                // it deletes any rows
	cascades  []string            // the tables that those deletions can change
	moved     map[string]bool     // the keys that it deletes and another member writes
	overflows bool                // moved is incomplete, for lack of memory
	taken     map[string][]string // for the keys that move to it, the columns to reset, if any
}

func newJoint(members []sinkport.Member) *joint {
	j := &joint{enter: (*Sink).enter}
	for i, m := range members {
		next := &member{Sink: m.Sink.(*Sink), index: i, output: m.Out, pending: m.Pending, delivered: m.Delivered}
		if m.Delivered {
			next.index = 0 // its errors count as those of a member that writes
			next.lacks = map[string]bool{}
			j.delivered = append(j.delivered, next)
		} else {
			j.members = append(j.members, next)
		}
	}
	j.current = j.members[0]
	return j
}

func (j *joint) lock() (unlock func()) {
	for _, m := range j.members {
		m.mu.Lock()
	}
	return func() {
		for _, m := range j.members {
			m.mu.Unlock()
		}
	}
}

// ScreenJointly implements sinkport.Joiner.
func (abilities) ScreenJointly(ctx context.Context, members []sinkport.Member, limit int) (sinkport.Screened, error) {
	j := newJoint(members)
	defer j.lock()()
	refused, err := j.write(ctx, limit)
	if err == nil && (len(refused) > 0 || !j.current.dialect.Holds()) {
		err = j.rollback()
	}
	screened := sinkport.Screened{Member: j.current.index, Refused: refused}
	if err != nil {
		return screened, j.current.withGrants(ctx, j.abandon("writing the batch", err))
	}
	if len(refused) == 0 {
		screened.Prepared = j
	}
	return screened, nil
}

// write begins a transaction and writes the batch, until a member refuses rows.
func (j *joint) write(ctx context.Context, limit int) ([]sink.Refusal, error) {
	for {
		if err := j.begin(ctx); err != nil {
			return nil, err
		}
		refused, err := j.writeSteps(ctx, limit)
		switch {
		case errors.Is(err, errChildrenFirst):
			j.order = childrenFirst
		case err != nil:
			return nil, err
		case len(refused) > 0 && j.mayNeedDeletes():
			j.order, j.reuser = deletesFirst, j.current
		case len(refused) > 0 && j.mayNeedOtherRows():
			j.movesLast = true
		case len(refused) > 0 && j.current.delivered:
			if err := j.current.giveUp(refused, limit > 1); err != nil {
				return nil, err
			}
		case len(refused) > 0, !j.tx.postponesChecks:
			return refused, nil
		default:
			err := j.tx.runDeferred(ctx, func(ctx context.Context) error {
				_, err := j.tx.ExecContext(ctx, "SET CONSTRAINTS ALL IMMEDIATE")
				return err
			})
			if !j.current.refuses(err) {
				return nil, err
			}
			j.violation = err
		}
		if err := j.rollback(); err != nil {
			return nil, err
		}
	}
}

func (j *joint) begin(ctx context.Context) error {
	j.current = j.writer()
	tx, err := j.current.begin(ctx)
	if err != nil {
		return err
	}
	_, defers := j.current.dialect.(cataloged)
	tx.joint = j
	tx.postponesChecks = defers && j.violation == nil && (len(j.members) > 1 || j.members[0].cascadesToItself())
	j.setTransaction(tx)
	for _, j.current = range j.members {
		if err := j.enter(j.current.Sink, ctx, tx); err != nil {
			return err
		}
	}
	return nil
}

// writer returns the current member or, if that is delivered, another one. A delivered member has no part in the transaction's end.
func (j *joint) writer() *member {
	if j.current.delivered {
		return j.members[0]
	}
	return j.current
}

// setTransaction gives each member the transaction, so that claiming or closing any of them ends it.
func (j *joint) setTransaction(tx *transaction) {
	j.tx = tx
	for _, m := range j.members {
		m.tx = tx
	}
}

// survey collects what the order of the steps depends on: renamed labels, changed keys, cascades and moved rows.
func (j *joint) survey(ctx context.Context) (err error) {
	for _, m := range slices.Concat(j.members, j.delivered) {
		m.moved = map[string]bool{}
		m.taken = map[string][]string{}
	}
	for _, j.current = range j.members {
		if err := j.current.followLabels(ctx, j.tx, j.current.output); err != nil {
			return err
		}
	}
	for _, j.current = range j.members {
		if j.current.rekeys, err = j.current.beginRekey(ctx, j.tx); err != nil {
			return err
		}
		if err := j.findCascades(ctx, j.current); err != nil {
			return err
		}
		if err := j.findMoves(j.current); err != nil {
			return err
		}
	}
	return nil
}

func (j *joint) writeSteps(ctx context.Context, limit int) ([]sink.Refusal, error) {
	if err := j.survey(ctx); err != nil {
		return nil, err
	}
	steps := j.steps()
	for i, st := range steps {
		j.current, j.remaining = st.member, steps[i+1:]
		if refused, err := j.writeStep(ctx, st, limit); err != nil || len(refused) > 0 {
			return refused, err
		}
	}
	if j.reuser != nil {
		return nil, j.checkReusedValues(ctx, j.reuser)
	}
	return nil, nil
}

func (j *joint) writeStep(ctx context.Context, st step, limit int) ([]sink.Refusal, error) {
	if d, ok := st.dialect.(cataloged); ok && j.violation != nil { // the previous step has made them immediate
		if err := d.deferAgain(ctx, j.tx, &st.cfg); err != nil {
			return nil, err
		}
	}
	watched, err := j.watch(ctx, st)
	if err != nil {
		return nil, err
	}
	if st.deletes && st.rekeys {
		if err := st.deleteFormerKeys(ctx, j.tx, j.peersOf(st.member)); err != nil {
			return nil, err
		}
	}
	if len(st.resets) > 0 {
		st.setResets(st.resets)
		defer st.setResets(nil)
	}
	j.tx.selects = st.selects
	if refused, err := st.write(ctx, j.tx, st.output, limit); err != nil || len(refused) > 0 {
		return refused, err
	}
	return nil, j.checkWatched(ctx, watched)
}

func (j *joint) rollback() error {
	tx := j.tx
	if tx == nil {
		return nil
	}
	j.setTransaction(nil)
	for _, m := range slices.Concat(j.members, j.delivered) {
		m.keys.idle = false // a later step may have read the uncommitted forms of an earlier one and set idle
	}
	return tx.rollback()
}

// abandon is Sink.abandon for all members.
func (j *joint) abandon(op string, err error) error {
	err = j.writer().abandon(op, err)
	for _, m := range j.members {
		m.drop()
	}
	return err
}

// Commit implements sinkport.Prepared.
func (j *joint) Commit(ctx context.Context) error {
	defer j.lock()()
	if err := j.commit(ctx); err != nil {
		return j.abandon("commit", err) // the next claims find out the outcome
	}
	j.setTransaction(nil)
	for _, m := range j.members {
		m.progress = progressAfter(m.output)
		m.pieces.committed()
	}
	return nil
}

func (j *joint) commit(ctx context.Context) error {
	if j.tx == nil {
		refused, err := j.write(ctx, 1)
		if err != nil {
			return err
		}
		if len(refused) > 0 {
			return refusedLate(errors.New(refused[0].Cause))
		}
	}
	ctx, cancel := j.current.limit(ctx)
	defer cancel()
	for _, m := range j.members {
		if err := m.advance(ctx, j.tx, progressAfter(m.output)); err != nil {
			return err
		}
	}
	return j.writer().publish()
}

// Abort implements sinkport.Prepared.
func (j *joint) Abort(context.Context) error {
	defer j.lock()()
	if err := j.rollback(); err != nil {
		return j.abandon("abort", err)
	}
	return nil
}
