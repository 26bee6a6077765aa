package pgserve

import (
	"context"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/tridentd/tridentd/internal/base/pgerror"
	"github.com/tridentd/tridentd/internal/base/quota"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
	"github.com/tridentd/tridentd/internal/operate/adhoc"
	"github.com/tridentd/tridentd/internal/operate/pgvalue"
)

// portal is a command with its arguments, which may have returned some of its rows. A cursor is a portal too.
type portal struct {
	*command // nil for an empty text
	text     string
	args     []sqlfunc.Value
	formats  []int16 // of the results, as in a Bind message
	// describes says that the command sends its own RowDescription, as in a simple query.
	describes bool
	// promised are the columns that the client may have been told of. They count only if describes is false.
	promised []adhoc.Column

	rows     rowSource // nil unless the command is suspended
	columns  []adhoc.Column
	encoders []pgvalue.Encoder
	tag      string // without the number of rows
	begun    bool
	failed   error // why it cannot continue

	isCursor, holds, binary bool
	position                int64 // the rows that a cursor has returned
	number                  int   // counts the portals of a session, for savepoints
	memory                  quota.Account
}

// size estimates the memory of a portal, without that of its rows.
func (p *portal) size() int64 {
	return int64(objectCost+len(p.text)+2*len(p.formats)+columnCost*len(p.promised)) + p.command.size() + sizeOf(p.args)
}

func sizeOf(args []sqlfunc.Value) (size int64) {
	for _, a := range args {
		n, _ := value.Measure(sqlfunc.Argument(a), math.MaxInt32)
		size += int64(argumentCost + n)
	}
	return size
}

// dropPlan releases the plan and the arguments of a portal that has begun. The portal's memory account does not cover a
// plan that was made after Bind, and a suspended query accounts for its plan itself.
func (p *portal) dropPlan() {
	if p.isQuery() {
		p.command = new(command)
	}
	p.plan, p.args = nil, nil
	p.memory.Shrink(int(p.size()))
}

// rowSource returns rows one by one.
type rowSource interface {
	// next returns a row that is valid until the following call, or nil at the end.
	next(ctx context.Context) ([]value.Value, error)
	close()
}

// listedRows is a rowSource of given rows.
type listedRows struct{ rows [][]value.Value }

func (l *listedRows) next(context.Context) (row []value.Value, _ error) {
	if len(l.rows) > 0 {
		row, l.rows = l.rows[0], l.rows[1:]
	}
	return row, nil
}

func (*listedRows) close() {}

// openQuery is the rowSource of a query that outlives the statement that has begun it.
type openQuery struct {
	rows   *adhoc.Rows
	view   *view
	cancel context.CancelCauseFunc
	// linked is the context of the statement that is reading. Its end cancels the query, until unlink is called.
	linked context.Context
	unlink func() bool
	memory quota.Account // of the statement and its arguments
}

// open begins a query, and takes over a view.
func (s *session) open(statement context.Context, v *view, plan *adhoc.Prepared, args []sqlfunc.Value) (*openQuery, error) {
	memory := quota.Open(statement)
	if err := memory.Reserve(statement, int(cursorCost+plan.Size+sizeOf(args)), "its cursor"); err != nil {
		v.release()
		return nil, err
	}
	ctx, cancel := context.WithCancelCause(s.ctx)
	rows := v.engine.Open(s.checkingStaleness(ctx, v), v.snap, plan, args, s.tx.began)
	return &openQuery{rows: rows, view: v, cancel: cancel, memory: memory}, nil
}

func (q *openQuery) next(ctx context.Context) ([]value.Value, error) {
	if q.linked != ctx {
		q.pause()
		q.linked, q.unlink = ctx, context.AfterFunc(ctx, func() { q.cancel(context.Cause(ctx)) })
	}
	return q.rows.Next()
}

// pause detaches the query from the statement that has read from it, so that the statement's end does not cancel it.
func (q *openQuery) pause() {
	if q.linked != nil {
		q.unlink()
		q.linked = nil
	}
}

func (q *openQuery) close() {
	q.pause()
	q.cancel(nil)
	q.rows.Close()
	q.memory.Release()
	q.view.release()
}

// pause detaches the suspended queries from the statement that is about to end.
func (s *session) pause(p *portal) {
	switch rows := p.rows.(type) {
	case *openQuery:
		rows.pause()
	case *fetchedRows:
		s.pause(rows.cursor)
	}
}

// stop releases what a portal needs for further rows.
func (s *session) stop(p *portal) {
	if p.rows != nil {
		p.rows.close()
		p.rows = nil
	}
}

func (s *session) addPortal(ctx context.Context, name string, p *portal) error {
	if name == "" {
		s.dropPortal("")
	} else if s.portals[name] != nil {
		return failure(pgerror.DuplicateCursor, "cursor %q already exists", name)
	} else if most := s.server.limits.portals; len(s.portals) >= most {
		return failure(pgerror.ProgramLimitExceeded,
			"a session can have at most %d cursors and portals", most).withHint("close some")
	}
	p.memory = quota.Open(ctx)
	if err := p.memory.Reserve(ctx, len(name)+int(p.size()), "its text and its parameters"); err != nil {
		return err
	}
	s.created++
	p.number, s.portals[strings.Clone(name)] = s.created, p
	return nil
}

func (s *session) dropPortal(name string) {
	if p := s.portals[name]; p != nil {
		s.stop(p)
		p.failed = failure(pgerror.InvalidCursorName, "cursor %q has been closed", name)
		p.memory.Release()
		delete(s.portals, name)
	}
}

func (s *session) dropPortals(matches func(*portal) bool) {
	for name, p := range s.portals {
		if matches(p) {
			s.dropPortal(name)
		}
	}
}

// run continues a portal until it has sent limit rows, or all if limit is 0.
func (s *session) run(ctx context.Context, p *portal, limit int64) error {
	if p.command == nil {
		s.send(&pgproto3.EmptyQueryResponse{})
		return nil
	}
	if err := s.mayRun(p.command); err != nil {
		return err
	}
	if p.failed != nil {
		return p.failed
	}
	err := s.advance(ctx, p, limit)
	s.pause(p)
	if err != nil {
		s.stop(p)
		p.failed = errPortalFailed
	}
	return err
}

var errPortalFailed = failure(pgerror.ObjectNotInPrerequisiteState,
	"the portal or cursor cannot continue after an error")

func (s *session) advance(ctx context.Context, p *portal, limit int64) error {
	if !p.begun {
		p.begun = true
		done, err := s.begin(ctx, p, limit)
		p.dropPlan()
		if done || err != nil {
			return err
		}
	}
	if p.tag == "" {
		return failure(pgerror.ObjectNotInPrerequisiteState, "the portal has been run already")
	}
	var sent int64
	for p.rows != nil {
		if sent == limit && limit > 0 {
			s.send(&pgproto3.PortalSuspended{})
			return nil
		}
		row, err := p.rows.next(ctx)
		if err == nil && row != nil {
			err = s.sendRow(ctx, p.encoders, row)
			sent++
		} else if err == nil {
			s.pause(p)
			s.stop(p)
		}
		if err != nil {
			return err
		}
	}
	s.complete(p.tag, sent)
	return nil
}

// begin starts a portal. If it succeeds and done is false, p.rows supplies the remaining rows.
func (s *session) begin(ctx context.Context, p *portal, limit int64) (done bool, err error) {
	if n := p.node.GetExecuteStmt(); n != nil {
		target, args, err := s.executed(ctx, p.command, n)
		if err != nil {
			return false, err
		}
		p.command, p.args = target, args
	}
	switch fetch := p.node.GetFetchStmt(); {
	case p.isQuery():
		return s.beginQuery(ctx, p, limit)
	case fetch != nil && !fetch.Ismove:
		return false, s.beginFetch(ctx, p, fetch)
	case p.node.GetVariableShowStmt() != nil:
		return false, s.beginShow(ctx, p, p.node.GetVariableShowStmt().Name)
	}
	tag, err := s.utility(ctx, p)
	if err == nil {
		s.send(&pgproto3.CommandComplete{CommandTag: []byte(tag)})
	}
	return true, err
}

// planned returns the view that a command reads, after giving the command its plan.
func (s *session) planned(ctx context.Context, c *command, args []sqlfunc.Value) (*view, error) {
	v, err := s.tryToPlan(ctx, c, args)
	if s.findsNewView(ctx, c, err) {
		return s.tryToPlan(ctx, c, args)
	}
	return v, err
}

func (s *session) tryToPlan(ctx context.Context, c *command, args []sqlfunc.Value) (*view, error) {
	ownView := s.tx.view == nil
	v, err := s.look(ctx, c)
	if err != nil {
		return nil, err
	}
	err = s.prepare(ctx, c, v)
	if err == nil && len(c.plan.Params) > len(args) {
		err = failure("42P02", "there is no parameter $%d", len(c.plan.Params))
	}
	if err == nil && ownView {
		err = s.avoidSuspended(ctx, c, v)
	}
	if err == nil {
		err = s.warnAbout(ctx, v, c.plan)
	}
	if err != nil {
		v.release()
		return nil, err
	}
	return v, nil
}

// warnAbout sends the warnings about the tables of a query that the session has not had yet.
func (s *session) warnAbout(ctx context.Context, v *view, plan *adhoc.Prepared) error {
	warnings, err := plan.Warnings(ctx, v.snap)
	warnings = append(warnings, plan.ZoneWarnings(s.settings.locale)...)
	for _, text := range warnings {
		s.warnOnce(text)
	}
	return err
}

func (s *session) warnOnce(text string) {
	if !slices.Contains(s.warned, text) {
		s.warned = append(s.warned, text)
		s.warn(failure(pgerror.Warning, "%s", text))
	}
}

func (s *session) beginQuery(ctx context.Context, p *portal, limit int64) (done bool, err error) {
	v, err := s.planned(ctx, p.command, p.args)
	if err != nil {
		return false, err
	}
	defer v.release()
	p.tag = "SELECT"
	if p.plan.Explains() {
		p.tag = "EXPLAIN"
	}
	if err := s.announce(p, p.plan.Columns, v); err != nil {
		return false, err
	}
	if limit > 0 {
		q, err := s.open(ctx, v.retain(), p.plan, p.args)
		if err == nil {
			p.rows = q
		}
		return false, err
	}
	var sent int64
	err = v.engine.Run(s.checkingStaleness(ctx, v), v.snap, p.plan, p.args, s.tx.began, func(row []value.Value) error {
		sent++
		return s.sendRow(ctx, p.encoders, row)
	})
	if err == nil {
		s.complete(p.tag, sent)
	}
	return true, err
}

// announce prepares a portal for its first row. It sends the description of the columns, or checks that they still have
// the promised types, and chooses their encoders. v may be nil if all columns are text.
func (s *session) announce(p *portal, columns []adhoc.Column, v *view) error {
	if p.describes {
		s.sendDescription(columns, p.formats)
	} else if !sameTypes(columns, p.promised) {
		return adhoc.ErrResultChanged
	}
	p.columns, p.encoders = columns, s.encoders(columns, p.formats, v)
	return nil
}

func sameTypes(a, b []adhoc.Column) bool {
	return slices.EqualFunc(a, b, func(a, b adhoc.Column) bool { return pgvalue.OID(a.Type) == pgvalue.OID(b.Type) })
}

func (s *session) codec(v *view) pgvalue.Codec {
	c := pgvalue.Codec{Zone: s.settings.zone, ISOIntervals: s.settings.isoIntervals}
	if v != nil {
		c.Names = v.catalog.Names(s.activity.User, s.settings.path)
	}
	return c
}

func (s *session) encoders(columns []adhoc.Column, formats []int16, v *view) []pgvalue.Encoder {
	codec, all := s.codec(v), make([]pgvalue.Encoder, len(columns))
	for i, c := range columns {
		all[i] = codec.Encoder(c.Type, formatOf(formats, i) == pgproto3.BinaryFormat)
	}
	return all
}

// formatOf returns the format of a value. A message has one for each, one for all, or none for text.
func formatOf(formats []int16, i int) int16 {
	switch {
	case len(formats) == 1:
		return formats[0]
	case i < len(formats):
		return formats[i]
	}
	return pgproto3.TextFormat
}

func (s *session) sendDescription(columns []adhoc.Column, formats []int16) {
	m := pgproto3.RowDescription{Fields: make([]pgproto3.FieldDescription, len(columns))}
	for i, c := range columns {
		m.Fields[i] = pgproto3.FieldDescription{
			Name: []byte(c.Name), DataTypeOID: pgvalue.OID(c.Type), DataTypeSize: pgvalue.Size(c.Type),
			TypeModifier: c.Type.Modifier(), Format: formatOf(formats, i),
		}
	}
	s.send(&m)
}

func (s *session) complete(tag string, rows int64) {
	start := s.wire.begin('C')
	s.out = append(s.out, tag...)
	if tag != "SHOW" && tag != "EXPLAIN" {
		s.out = strconv.AppendInt(append(s.out, ' '), rows, 10)
	}
	s.out = append(s.out, 0)
	s.finish(start)
}
