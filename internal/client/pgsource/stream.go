package pgsource

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/tridentd/tridentd/internal/base/delay"
	"github.com/tridentd/tridentd/internal/client/receiver"
	"github.com/tridentd/tridentd/internal/format/pgoutput"
	"github.com/tridentd/tridentd/internal/format/rowchange"
)

const opStream = "read the replication stream"

// decoder turns the stream into records. Only one goroutine uses it.
type decoder struct {
	*session
	feedback  *feedback
	lastPoint pgoutput.LSN
	relations map[uint32]*announced
	// reconnectAt is 0, or the position at which the stream ends: see reconnect.go.
	reconnectAt pgoutput.LSN

	message pgoutput.Message
	// These describe the current transaction. commit is 0 between two.
	commit pgoutput.LSN
	xid    uint32
	wrote  bool
	began  time.Time // when it began to arrive

	// See checkFields.
	fieldsCheckedTo pgoutput.LSN
	nextFieldCheck  time.Time

	lastWrite time.Time // when a transaction last had a record
	lastRead  time.Time // when all that had arrived was last read
	change    rowchange.Change
	record    []byte
}

// announced is a relation as the stream has last described it.
type announced struct {
	full    bool
	columns []pgoutput.Column
	// routes lead to the tables that it is, or is a partition of. They are found when its first change arrives.
	routes []route
	routed bool
}

// route says how the changes of a relation become records of a table.
type route struct {
	table int
	point pgoutput.LSN // see tracked
	cells []int        // for each declared column, its index in the relation; -1 if it is lost
	keys  []bool       // for each declared column, whether it identifies the row
	// readsFields says that views or sinks take its composite values apart.
	readsFields bool
	// mismatch says why the changes cannot be used, or is empty.
	mismatch string
	// admitted says that decoder.admit has checked the relation, and has set the fields below.
	admitted bool
	enums    []enumColumn
	splits   splits
	// These are indexes of declared columns: see guardLimits.
	notNull, limited []int
}

func newDecoder(s *session, f *feedback) *decoder {
	return &decoder{
		session: s, feedback: f, lastPoint: s.state.lastPoint(), reconnectAt: s.nextReconnect(), relations: map[uint32]*announced{},
	}
}

// run reads the stream until it fails or ctx ends.
func (d *decoder) run(ctx context.Context) error {
	// One deadline for all reads is much cheaper than a context for each.
	defer context.AfterFunc(ctx, func() { _ = d.stream.Conn().SetReadDeadline(time.Now()) })()
	err := d.checkpoint(ctx, d.position(), time.Time{})
	for err == nil {
		d.rest()
		var frame []byte
		if frame, err = d.read(); err == nil && frame != nil {
			err = d.take(ctx, frame)
		}
	}
	return err
}

// rest waits before the next read if the stream has long had nothing for us. The server sends a frame for each commit,
// also for those of other tables, and waking up for each would make an idle pipeline next to a busy database expensive.
func (d *decoder) rest() {
	const (
		quietAfter = time.Second
		quietShare = 40 // of the time since our tables last changed
		maxPause   = 100 * time.Millisecond
	)
	if d.commit != 0 || d.stream.Frontend().ReadBufferLen() > 0 {
		return
	}
	now, lastRead := time.Now(), d.lastRead
	d.lastRead = now
	quiet := now.Sub(d.lastWrite)
	busy := now.Sub(lastRead) < 2*maxPause
	if !busy || quiet < quietAfter || d.feedback.awaited.Load() || d.position() < d.lastPoint {
		return
	}
	select {
	case <-time.After(min(quiet/quietShare, maxPause)):
	case <-d.feedback.hurry:
	}
}

// read returns the next frame, or nil for a notice.
func (d *decoder) read() ([]byte, error) {
	msg, err := d.stream.ReceiveMessage(context.Background())
	switch msg := msg.(type) {
	case *pgproto3.CopyData:
		d.feedback.heard.Add(1)
		return msg.Data, nil
	case *pgproto3.ErrorResponse:
		err = pgconn.ErrorResponseToPgError(msg)
	case *pgproto3.CopyDone, *pgproto3.CommandComplete:
		err = errors.New("the server has ended the stream")
	}
	if err != nil {
		return nil, failure(opStream, err)
	}
	return nil, nil
}

func (d *decoder) take(ctx context.Context, frame []byte) error {
	m := &d.message
	if err := m.Decode(frame); err != nil {
		return failure(opStream, err)
	}
	if m.Kind != pgoutput.Keepalive {
		d.feedback.messages.Add(1)
	}
	switch m.Kind {
	case pgoutput.Keepalive:
		return d.keepalive(ctx)
	case pgoutput.Begin:
		if d.mustReconnectBy(m.LSN) {
			return d.reconnect(ctx)
		}
		d.commit = m.LSN
		d.xid = m.XID
		d.wrote = false
		d.began = time.Now()
	case pgoutput.Commit:
		return d.endTransaction(ctx)
	case pgoutput.Relation:
		d.relations[m.OID] = &announced{full: m.Full, columns: m.Columns}
	case pgoutput.Insert, pgoutput.Update, pgoutput.Delete:
		return d.takeRow(ctx)
	case pgoutput.Truncate:
		return d.truncate(ctx)
	case pgoutput.Logical:
		d.takeMark()
	case pgoutput.Other:
	}
	return nil
}

func (d *decoder) keepalive(ctx context.Context) (err error) {
	if d.commit == 0 && d.message.LSN > d.position() {
		err = d.checkpoint(ctx, d.message.LSN, time.Time{})
	}
	if d.message.Reply {
		signal(d.feedback.asked)
	}
	return err
}

func (d *decoder) endTransaction(ctx context.Context) error {
	d.commit = 0
	if err := d.checkpoint(ctx, d.message.LSN, d.message.Time); err != nil || !d.wrote {
		return err
	}
	d.lastWrite = time.Now()
	if !d.in.Full() {
		return nil
	}
	return d.awaitRoom(ctx)
}

// patienceFactor is how much longer the stream waits for the pipeline than the last transaction took to arrive.
const patienceFactor = 10

// awaitRoom waits until the pipeline takes more changes, or gives up with errStalled. A new stream would make the server
// decode the last transaction again, so the wait is longer after a large one.
func (d *decoder) awaitRoom(ctx context.Context) error {
	patience := max(d.db.Poll, patienceFactor*time.Since(d.began))
	waiting, cancel := context.WithTimeoutCause(ctx, patience, errStalled)
	defer cancel()
	waiting, giveUp := context.WithCancelCause(waiting)
	var watching sync.WaitGroup
	defer watching.Wait()
	defer giveUp(nil)
	if patience > d.db.Poll {
		watching.Go(func() {
			d.awaitShutdown(waiting)
			giveUp(errStalled)
		})
	}
	d.feedback.unread.Store(true)
	defer d.feedback.unread.Store(false)
	return d.in.Wait(waiting)
}

// refusesOnlyLogin reports whether a failure to connect is the answer of a server that keeps running.
func refusesOnlyLogin(err error) bool {
	switch state := sqlState(err); state {
	case tooManyConnections, insufficientPrivilege, notInRequiredState:
		return true
	default:
		return strings.HasPrefix(state, loginRefusedClass)
	}
}

// awaitShutdown returns when the server stops taking connections, or ctx ends. A server that shuts down waits for its
// streams. The periodic checks may not notice that, because they can be waiting for the store too.
func (s *session) awaitShutdown(ctx context.Context) {
	for delay.Sleep(ctx, s.db.Poll) == nil {
		c, err := s.db.connect(ctx, forQueries)
		c.close()
		if err != nil && !refusesOnlyLogin(err) {
			return
		}
	}
}

func (d *decoder) checkpoint(ctx context.Context, position pgoutput.LSN, committed time.Time) error {
	if d.mustReconnectBy(position) {
		return d.reconnect(ctx)
	}
	at := receiver.Checkpoint{Position: uint64(position), Consistent: position >= d.lastPoint, Time: committed}
	if err := d.in.Commit(ctx, at); err != nil {
		return err
	}
	d.received.Store(at.Position)
	if at.Consistent {
		d.feedback.consistent.Store(at.Position)
		signal(d.feedback.advanced)
	}
	return nil
}

func (d *decoder) takeRow(ctx context.Context) error {
	m := &d.message
	relation := d.relations[m.OID]
	if relation == nil || !relation.fits(m.Old) || !relation.fits(m.New) {
		return failure(opStream, fmt.Errorf("a row does not fit the description of relation %d", m.OID))
	}
	if !relation.routed {
		if err := d.findRoutes(ctx, m.OID, relation); err != nil {
			return err
		}
	}
	for i := range relation.routes {
		r := &relation.routes[i]
		if d.commit < r.point {
			continue
		}
		if r.mismatch != "" {
			return d.gap(ctx, r.table, certain("%s", r.mismatch))
		}
		if !r.admitted {
			if err := d.admit(ctx, r, relation); err != nil {
				return err
			}
		}
		if r.readsFields {
			if err := d.checkFields(ctx); err != nil {
				return err
			}
		}
		if err := d.checkLabels(ctx, r); err != nil {
			return err
		}
		r.convert(&d.change, m, relation, len(d.tables[r.table].Key) == 0)
		takes, ok := r.splits.takes(&d.change, d.commit)
		if !ok {
			return d.gap(ctx, r.table, doubtful("a row may have moved into or out of a partition that was being copied"))
		}
		if !takes {
			continue
		}
		if err := d.checkFit(ctx, r); err != nil {
			return err
		}
		if err := d.append(ctx, r.table); err != nil {
			return err
		}
	}
	return nil
}

func (a *announced) fits(row []rowchange.Cell) bool {
	return len(row) == 0 || len(row) == len(a.columns)
}

func (d *decoder) append(ctx context.Context, table int) error {
	d.record, d.wrote = d.change.Append(d.record[:0]), true
	return d.in.Append(ctx, table, d.record)
}

// convert makes c the change of a message. It has an old row only if that differs in what identifies it.
func (r *route) convert(c *rowchange.Change, m *pgoutput.Message, of *announced, keyless bool) {
	c.Op = rowchange.Set
	c.Old = c.Old[:0]
	c.New = c.New[:0]
	hasOld, moved := len(m.Old) > 0, keyless
	for i, at := range r.cells {
		var old rowchange.Cell
		if hasOld && at >= 0 {
			old = m.Old[at]
		}
		if m.Kind != pgoutput.Delete {
			var cell rowchange.Cell
			if at >= 0 {
				cell = m.New[at]
			}
			if cell.Unchanged && hasOld && (of.full || of.columns[at].Key) {
				cell = old
			}
			moved = moved || r.keys[i] && (!bytes.Equal(cell.Text, old.Text) || (cell.Text == nil) != (old.Text == nil))
			c.New = append(c.New, cell)
		}
		if !r.keys[i] {
			old = rowchange.Cell{}
		}
		c.Old = append(c.Old, old)
	}
	switch {
	case m.Kind == pgoutput.Delete:
		c.Op = rowchange.Delete
	case hasOld && moved:
		c.Op = rowchange.Replace
	default:
		c.Old = c.Old[:0]
	}
}

// truncate empties the tables of which all partitions are truncated. Our rows do not say which partition they are from.
func (d *decoder) truncate(ctx context.Context) error {
	truncated := slices.Clone(d.message.Truncated)
	for table, t := range d.tables {
		known, ok := d.tracked(t)
		if !ok || d.commit < known.Point {
			continue
		}
		leaves := known.Seen.leaves()
		spared := slices.DeleteFunc(slices.Clone(leaves), func(p part) bool { return slices.Contains(truncated, p.OID) })
		if len(spared) == len(leaves) {
			continue
		}
		if len(spared) > 0 {
			g := certain("some of its partitions were truncated, and others were not")
			taken, err := d.truncateLeaves(ctx, table, truncated, g.cause)
			if err != nil {
				return err
			}
			if taken {
				continue
			}
			// The others may not have existed yet.
			g.doubtful = !slices.ContainsFunc(spared, func(p part) bool { return precedes(p.Link, d.xid) })
			return d.gap(ctx, table, g)
		}
		if t.Range != nil || slices.ContainsFunc(known.Ranges, func(g rangeGap) bool { return g.covers(d.commit) }) {
			return d.gap(ctx, table, doubtful("it was truncated while a partition was being copied"))
		}
		if err := d.noteTruncate(ctx, table); err != nil {
			return err
		}
		d.change = rowchange.Change{Op: rowchange.Truncate}
		if err := d.append(ctx, table); err != nil {
			return err
		}
	}
	return nil
}

// tracked returns the state of a table. ok is false if it is suspended, or if another goroutine has found a gap.
func (s *session) tracked(t receiver.Table) (_ tracked, ok bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if known := s.state.Tables[t.Source]; known != nil {
		return *known, true
	}
	return tracked{}, false
}

// gap ends the session for a gap that the stream has shown. The catalog may have a better explanation.
func (d *decoder) gap(ctx context.Context, table int, g gap) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if _, err := d.review(ctx); err != nil {
		return err
	}
	known, err := d.known(table)
	if err != nil {
		return err
	}
	known.note(g)
	return d.settle(ctx)
}

// known returns the state of a table, unless another goroutine has found a gap. The caller holds d.mu.
func (d *decoder) known(table int) (*tracked, error) {
	if known := d.state.Tables[d.tables[table].Source]; known != nil && !d.ending {
		return known, nil
	}
	return nil, errStartAgain
}

// noteTruncate saves that the current transaction has truncated a table, which explains the new files of its leaves.
func (d *decoder) noteTruncate(ctx context.Context, table int) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	known, err := d.known(table)
	if err != nil || !known.Seen.canBeUnlogged() {
		return err
	}
	known.Truncated = d.xid
	known.Suspicions = slices.DeleteFunc(known.Suspicions, known.explainsByTruncate)
	return d.save(ctx)
}
