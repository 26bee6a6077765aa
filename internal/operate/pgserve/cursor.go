package pgserve

import (
	"context"
	"strconv"
	"strings"

	"github.com/jackc/pgx/v5/pgproto3"
	"github.com/sqlc-dev/oliphant/ast"

	"github.com/tridentd/tridentd/internal/base/pgerror"
	"github.com/tridentd/tridentd/internal/base/value"
)

// The bits of ast.DeclareCursorStmt.Options.
const (
	cursorBinary = 0x01
	cursorScroll = 0x02
	cursorHold   = 0x20
)

// declare runs DECLARE. The cursor reads the txid of this statement, and computes its rows as they are fetched.
func (s *session) declare(ctx context.Context, p *portal, n *ast.DeclareCursorStmt) error {
	holds := n.Options&cursorHold != 0
	switch {
	case n.Options&cursorScroll != 0:
		return failure(pgerror.FeatureNotSupported,
			"SCROLL cursors are not supported").withHint("declare it with NO SCROLL")
	case !holds && !s.tx.explicit && !s.tx.several:
		return failure(pgerror.NoActiveTransaction, "DECLARE CURSOR can only be used in transaction blocks")
	}
	v, err := s.planned(ctx, p.command, p.args)
	if err != nil {
		return err
	}
	defer v.release()
	cursor := &portal{
		command: &command{plan: p.plan}, text: strings.Clone(p.source()), begun: true, tag: "SELECT",
		isCursor: true, holds: holds, binary: n.Options&cursorBinary != 0,
	}
	cursor.promised, _ = s.resultOf(cursor.command) // which cannot fail for a query
	cursor.dropPlan()
	if cursor.binary {
		cursor.formats = []int16{pgproto3.BinaryFormat}
	}
	if err := s.announce(cursor, p.plan.Columns, v); err != nil {
		return err
	}
	if err := s.addPortal(ctx, n.Portalname, cursor); err != nil {
		return err
	}
	q, err := s.open(ctx, v.retain(), p.plan, p.args)
	if err != nil {
		s.dropPortal(n.Portalname)
		return err
	}
	cursor.rows = q
	return nil
}

// fetchedRows is the rowSource of FETCH and MOVE.
type fetchedRows struct {
	s          *session
	cursor     *portal
	skip, take int64
}

func (f *fetchedRows) next(ctx context.Context) ([]value.Value, error) {
	c := f.cursor
	for f.take > 0 && c.rows != nil {
		row, err := c.rows.next(ctx)
		if err != nil {
			c.failed = errPortalFailed
		}
		if row == nil {
			f.s.stop(c)
			return nil, err
		}
		c.position++
		if f.skip == 0 {
			f.take--
			return row, nil
		}
		f.skip--
	}
	return nil, c.failed
}

func (f *fetchedRows) close() { f.s.pause(f.cursor) }

// fetch returns the rows that FETCH or MOVE selects.
func (s *session) fetch(ctx context.Context, n *ast.FetchStmt) (*fetchedRows, error) {
	c, err := s.portal(n.Portalname)
	switch {
	case err != nil:
		return nil, err
	case c.failed != nil:
		return nil, c.failed
	case c.command == nil || !c.isQuery():
		return nil, failure(pgerror.ObjectNotInPrerequisiteState, "portal %q is not a query", n.Portalname)
	case !c.begun: // a portal of the extended protocol
		c.begun = true
		_, err := s.beginQuery(ctx, c, 1)
		c.dropPlan()
		if err != nil {
			c.failed = errPortalFailed
			return nil, err
		}
	}
	f := &fetchedRows{s: s, cursor: c, take: 1}
	switch n.Direction {
	case ast.FetchDirection_FETCH_FORWARD:
		f.take = n.HowMany
	case ast.FetchDirection_FETCH_ABSOLUTE:
		f.skip = n.HowMany - c.position - 1
	case ast.FetchDirection_FETCH_RELATIVE:
		f.skip = n.HowMany - 1
	default:
		f.take = -n.HowMany
	}
	switch {
	case n.HowMany == 0 && c.position == 0: // it stays before the first row
		f.take = 0
	case f.take <= 0 || f.skip < 0 || n.HowMany < 0 && n.Direction != ast.FetchDirection_FETCH_BACKWARD:
		return nil, failure(pgerror.ObjectNotInPrerequisiteState,
			"cursor can only scan forward").withHint("declare it again")
	}
	return f, nil
}

func (s *session) beginFetch(ctx context.Context, p *portal, n *ast.FetchStmt) error {
	rows, err := s.fetch(ctx, n)
	if err != nil {
		return err
	}
	if p.describes && rows.cursor.binary {
		p.formats = []int16{pgproto3.BinaryFormat}
	}
	var v *view
	if q, open := rows.cursor.rows.(*openQuery); open {
		v = q.view
	}
	p.rows, p.tag = rows, "FETCH"
	return s.announce(p, rows.cursor.columns, v)
}

func (s *session) move(ctx context.Context, n *ast.FetchStmt) (tag string, err error) {
	rows, err := s.fetch(ctx, n)
	if err != nil {
		return "", err
	}
	defer rows.close()
	for moved := 0; ; moved++ {
		if row, err := rows.next(ctx); row == nil {
			return "MOVE " + strconv.Itoa(moved), err
		}
	}
}

// closeCursor runs CLOSE. An empty name is ALL, which leaves the portal that is running.
func (s *session) closeCursor(name string, running *portal) (tag string, err error) {
	if name == "" {
		s.dropPortals(func(p *portal) bool { return p != running })
		return "CLOSE CURSOR ALL", nil
	}
	_, err = s.portal(name)
	s.dropPortal(name)
	return "CLOSE CURSOR", err
}
