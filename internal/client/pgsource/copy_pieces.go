package pgsource

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/client/receiver"
	"github.com/tridentd/tridentd/internal/client/sqldb"
	"github.com/tridentd/tridentd/internal/format/pgoutput"
)

// tableCopy is the progress of the copy of one table. It outlasts the transactions that give way to DDL.
type tableCopy struct {
	receiver.Table
	was    *relation // as the snapshot has it
	known  *tracked
	pieces []*piece // that are not finished

	valuesChecked bool // by checkConverted
}

// piece is the rows that one query reads: those of one partition with a range, or else all others. The query names the
// table itself, because a grant on that does not cover its partitions.
type piece struct {
	bound     string // see part; empty for the others
	condition string
	leaves    []part

	rows int64  // that have been emitted
	last []byte // the ctid of the last of those; nil if it has not been selected
}

func newTableCopy(t receiver.Table, r *relation, point pgoutput.LSN) *tableCopy {
	c := &tableCopy{Table: t, was: r, known: &tracked{Point: point, Seen: r.lasting(), Lost: r.Unusable}}
	others := &piece{condition: "true"}
	for _, leaf := range r.leaves() {
		if i := slices.IndexFunc(c.pieces, func(p *piece) bool { return p.bound == leaf.Bound }); i >= 0 {
			c.pieces[i].leaves = append(c.pieces[i].leaves, leaf)
		} else if within, ok := rangeOf(t, c.known, r, leaf); ok {
			c.pieces = append(c.pieces, &piece{bound: leaf.Bound, condition: conditionOf(&within), leaves: []part{leaf}})
		} else {
			others.leaves = append(others.leaves, leaf)
		}
	}
	if others.leaves == nil {
		return c
	}
	if c.pieces != nil { // the server prunes partitions by this form, and not by IS NOT TRUE
		var ranges []string
		for _, p := range c.pieces {
			ranges = append(ranges, p.condition)
		}
		others.condition = fmt.Sprintf("%s IS NULL OR NOT (%s)", sqldb.QuoteColumn(r.PartitionedBy), strings.Join(ranges, " OR "))
	}
	if r.isPartitioned() { // it must not get the rows of a partition that is attached later
		oids := join(others.leaves, func(leaf part) string { return oidText(leaf.OID) })
		others.condition = fmt.Sprintf("tableoid = ANY ('{%s}') AND (%s)", oids, others.condition)
	}
	c.pieces = slices.Insert(c.pieces, 0, others) // first, because it cannot be left out
	return c
}

// query selects the rows of a piece that have not been emitted. An OFFSET makes the server read the others again, which
// may take until the next DDL. So from the first interruption on, the query also selects the position of each row.
func (t *tableCopy) query(p *piece) string {
	columns := t.was.selectList(t.Table)
	if p.rows > 0 && len(p.leaves) == 1 {
		columns += ", ctid"
	}
	rest := fmt.Sprintf("OFFSET %d", p.rows)
	if p.last != nil {
		rest = "AND ctid > " + sqldb.Literal(string(p.last))
	}
	return fmt.Sprintf("SELECT %s FROM %s WHERE (%s) AND (%s) %s", columns, t.was.only(), p.condition, conditionOf(t.Range), rest)
}

// finishPiece removes the first piece, and notes its empty leaves. c still has the table locked.
func (t *tableCopy) finishPiece(ctx context.Context, c *conn) (err error) {
	p := t.pieces[0]
	for _, leaf := range p.leaves {
		empty := p.rows == 0
		if !empty && len(p.leaves) > 1 {
			if empty, err = isEmpty(ctx, c, leaf); err != nil {
				return err
			}
		}
		if empty && t.was.canBeUnlogged() {
			t.known.Empty = append(t.known.Empty, leaf.OID)
		}
	}
	t.pieces = t.pieces[1:]
	return nil
}

// unreadable returns the parts whose rows in the snapshot are of no use under a later definition, which may be nil. One
// that has been truncated or rewritten would look empty. It fails if that goes for the whole table, as when a name has
// come to mean another table or column.
func (t *tableCopy) unreadable(ctx context.Context, c *conn, is *relation) (movement, error) {
	was := t.known.Seen
	if is == nil || is.OID != was.OID {
		return movement{}, errChangedSinceSnapshot
	}
	for name, old := range was.Columns { // order: a disjunction
		if is.Columns[name].Type != old.Type || columnGap(name, was, is).cause != "" {
			return movement{}, errChangedSinceSnapshot
		}
	}
	m, err := movementBetween(ctx, c, was, is)
	if err != nil {
		return m, err
	}
	for i, old := range m.seen.Parts {
		if now := is.part(old.OID); now.File != old.File && !slices.Contains(t.known.Empty, old.OID) {
			m.parts = append(m.parts, old)
			m.cause = cmp.Or(m.cause, "its partition "+old.Name+" was truncated or rewritten")
			m.seen.Parts[i] = *now
		}
	}
	return m, nil
}

// leaveOut removes the pieces of the parts that unreadable has returned.
func (t *tableCopy) leaveOut(m movement) {
	t.known.Seen = m.seen.lasting()
	t.pieces = slices.DeleteFunc(t.pieces, func(p *piece) bool {
		return slices.ContainsFunc(m.parts, func(missed part) bool { return missed.Bound == p.bound })
	})
}
