package pgsource

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/base/sqltype"
	"github.com/tridentd/tridentd/internal/client/receiver"
	"github.com/tridentd/tridentd/internal/client/sqldb"
	"github.com/tridentd/tridentd/internal/format/pgoutput"
	"github.com/tridentd/tridentd/internal/format/rowchange"
)

// A partition that is truncated, dropped, detached or attached changes only the rows within its bounds, so only those
// are resynced.
//
// The table is suspended meanwhile, but the session continues to take the changes outside that range. The fork copies
// and follows the rows inside it. Both decide by a row's value, so it does not matter which partitions cover the range
// by then. Whatever cannot be assigned to one side makes it a resync of the whole table.
//
// Such DDL often recurs, so it never cancels work. A copy or a fork notes the range and continues without it, and a range
// that is missed during a resync waits for the next one.

// rangeGap is a range of a table whose changes were missed. The state keeps it.
type rangeGap struct {
	receiver.Range
	Cause string `json:"cause"`
	// Point is 0 until the range has been resynced. It is then like tracked.Point for its rows.
	Point pgoutput.LSN `json:"point,omitempty"`
}

// isOpen reports whether the range waits for its resync.
func (g rangeGap) isOpen() bool { return g.Point == 0 }

// covers reports whether the range's changes at a position come from a fork.
func (g rangeGap) covers(at pgoutput.LSN) bool { return g.isOpen() || at < g.Point }

func (g rangeGap) suspension() receiver.Suspension {
	return receiver.Suspension{Cause: g.Cause, Range: g.Encode()}
}

// openRange returns the range that is resynced next, or nil.
func (t *tracked) openRange() *rangeGap {
	if i := slices.IndexFunc(t.Ranges, rangeGap.isOpen); i >= 0 {
		return &t.Ranges[i]
	}
	return nil
}

// leavesOut reports whether a fork is responsible for the changes of a partition at a position.
func (t *tracked) leavesOut(p part, at pgoutput.LSN) bool {
	return slices.ContainsFunc(t.Ranges, func(g rangeGap) bool { return g.covers(at) && hasBound(&g.Range, p.Bound) })
}

// miss adds a range to the last open one. If resyncs is set, the first open one may be under way, and stays as it is.
func (t *tracked) miss(g rangeGap, resyncs bool) {
	t.Ranges = slices.Clone(t.Ranges) // the decoder reads copies of t
	last := len(t.Ranges) - 1
	first := slices.IndexFunc(t.Ranges, rangeGap.isOpen)
	if first < 0 || resyncs && first == last {
		t.Ranges = append(t.Ranges, g)
		return
	}
	t.Ranges[last].Add(&g.Range)
}

// rangeOf returns the bounds of some partitions. ok is false unless the stored columns decide exactly which rows those have.
func rangeOf(t receiver.Table, known *tracked, now *relation, parts ...part) (r receiver.Range, ok bool) {
	r.Column = now.PartitionedBy
	for _, p := range parts {
		own, ok := parseBound(p.Bound)
		if !ok {
			return r, false
		}
		r.Add(&own)
	}
	return r, isDecidable(t, known, now, &r)
}

// missPartitions notes that changes of some partitions were missed. If it returns false, it has changed nothing, and the
// whole table must be copied.
func (s *session) missPartitions(t receiver.Table, known *tracked, now *relation, cause string, parts ...part) bool {
	r, ok := rangeOf(t, known, now, parts...)
	if !ok {
		return false
	}
	isMissed := func(oid uint32) bool { return slices.ContainsFunc(parts, func(p part) bool { return p.OID == oid }) }
	known.Suspicions = slices.DeleteFunc(known.Suspicions, func(s suspicion) bool { return isMissed(s.Part) })
	known.Empty = slices.DeleteFunc(known.Empty, isMissed)
	resyncs := !s.forked && s.state.Tables[t.Source] == known // otherwise the table is still being copied
	known.miss(rangeGap{Range: r, Cause: cause}, resyncs)
	s.ending = s.ending || resyncs
	s.env.Logger.Info("the rows of a partition are copied again", "table", t.Source, "cause", cause, "rows", conditionOf(&r))
	return true
}

// movement describes the partitions that have taken rows out of a table or into it.
type movement struct {
	parts []part
	cause string
	seen  *relation // the earlier definition, brought up to date for them
}

func movementBetween(ctx context.Context, c *conn, was, is *relation) (m movement, _ error) {
	seen := *was
	seen.Parts = nil
	var g gap
	for _, old := range was.Parts {
		p := is.part(old.OID)
		if p != nil && p.Link == old.Link {
			seen.Parts = append(seen.Parts, old)
			continue
		}
		m.parts = append(m.parts, old)
		if p != nil { // it has returned, perhaps with other bounds
			m.parts = append(m.parts, *p)
		}
		g = g.or(certain("its partition %s was detached or dropped", old.Name))
	}
	for _, p := range attachedSince(&seen, is) {
		more, err := attachedGap(ctx, c, p)
		if err != nil {
			return m, err
		}
		if more.cause != "" {
			m.parts = append(m.parts, p)
			seen.Parts = append(seen.Parts, p)
			g = g.or(more)
		}
	}
	m.cause = g.cause
	m.seen = seen.lasting()
	return m, nil
}

// noteMovedPartitions notes the range of the partitions that have left or joined a table, if that is enough, and brings
// known.Seen up to date for them.
func (s *session) noteMovedPartitions(ctx context.Context, t receiver.Table, known *tracked, now *relation) (noted bool, _ error) {
	known.Ranges = slices.DeleteFunc(slices.Clone(known.Ranges), func(g rangeGap) bool { return !g.covers(s.position()) })
	if !s.db.heals() || known.Seen.OID != now.OID || now.PartitionedBy == "" {
		return false, nil
	}
	m, err := movementBetween(ctx, s.control, known.Seen, now)
	if err != nil || m.parts == nil || !s.missPartitions(t, known, now, m.cause, m.parts...) {
		return false, err
	}
	known.Seen = m.seen
	return true, nil
}

// truncateLeaves takes the truncation of some leaves of a table. ok is false if the whole table must be copied for that.
func (d *decoder) truncateLeaves(ctx context.Context, table int, truncated []uint32, cause string) (ok bool, _ error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	known, err := d.known(table)
	if err != nil {
		return false, err
	}
	var missed []part
	for _, leaf := range known.Seen.leaves() {
		if !slices.Contains(truncated, leaf.OID) {
			continue
		}
		known.noteEmptied(leaf.OID, d.xid)
		if !slices.Contains(known.Empty, leaf.OID) && !known.leavesOut(leaf, d.commit) {
			missed = append(missed, leaf)
		}
	}
	if missed != nil && (!d.db.heals() || !d.missPartitions(d.tables[table], known, known.latest, cause, missed...)) {
		return false, nil
	}
	if d.ending {
		return true, d.settle(ctx)
	}
	return true, d.save(ctx)
}

// orderedAlike are the types whose values have the same order in the store as in the database.
var orderedAlike = []string{"int2", "int4", "int8", "date", "timestamp", "timestamptz", "uuid"}

// isDecidable reports whether the stored values say exactly which rows are in a range.
func isDecidable(t receiver.Table, known *tracked, now *relation, r *receiver.Range) bool {
	is, exists := now.Types[r.Column]
	declared := t.Types[r.Column].Type
	if !exists || known.Lost[r.Column] != "" || is.Arrays > 0 || !sqltype.SameFamily(declared, is.as(declared)) {
		return false
	}
	equalAlike := is.Kind == "text" || is.Kind == "varchar" || is.IsEnum
	if !slices.Contains(orderedAlike, is.Kind) && (!equalAlike || r.Intervals != nil) {
		return false
	}
	_, err := t.NewRangeFilter(r)
	return err == nil
}

// These match what pg_get_expr writes for the bounds of a partition by one column.
const boundLiteral = `\d+|'(?:[^']|'')*'`

var (
	intervalBound = regexp.MustCompile(`^FOR VALUES FROM \((?:MINVALUE|(` + boundLiteral + `))\) TO \((?:MAXVALUE|(` + boundLiteral + `))\)$`)
	listBound     = regexp.MustCompile(`^FOR VALUES IN \((?:(?:` + boundLiteral + `)(?:, )?)+\)$`)
	boundValue    = regexp.MustCompile(boundLiteral)
)

// parseBound returns the values of a partition, without a column. ok is false for a default or hash partition, and for a
// list with null.
func parseBound(bound string) (r receiver.Range, ok bool) {
	if m := intervalBound.FindStringSubmatch(bound); m != nil {
		r.Intervals = []receiver.Interval{{From: unquoted(m[1]), To: unquoted(m[2])}}
		return r, true
	}
	if !listBound.MatchString(bound) {
		return r, false
	}
	for _, literal := range boundValue.FindAllString(bound, -1) {
		r.Values = append(r.Values, *unquoted(literal))
	}
	return r, true
}

// hasBound reports whether the values of a partition have been added to a range.
func hasBound(r *receiver.Range, bound string) bool {
	own, ok := parseBound(bound)
	return ok && !new(*r).Add(&own)
}

// unquoted returns the value of a literal, or nil if there is none.
func unquoted(literal string) *string {
	switch {
	case literal == "":
		return nil
	case literal[0] == '\'':
		return new(strings.ReplaceAll(literal[1:len(literal)-1], "''", "'"))
	}
	return &literal
}

// conditionOf returns a range as SQL. nil has all rows.
func conditionOf(r *receiver.Range) string {
	if r == nil {
		return "true"
	}
	column := sqldb.QuoteColumn(r.Column)
	var choices []string
	if r.Values != nil {
		choices = append(choices, fmt.Sprintf("%s IN (%s)", column, join(r.Values, sqldb.Literal)))
	}
	for _, interval := range r.Intervals {
		condition := column + " IS NOT NULL"
		if interval.From != nil {
			condition = column + " >= " + sqldb.Literal(*interval.From)
		}
		if interval.To != nil {
			condition += " AND " + column + " < " + sqldb.Literal(*interval.To)
		}
		choices = append(choices, condition)
	}
	return strings.Join(choices, " OR ")
}

// split divides the changes of a table between a session and a fork.
type split struct {
	gap    rangeGap
	filter receiver.RangeFilter
	cell   int  // of the range's column in a record
	inside bool // this session takes the rows in the range
}

// splits is empty if the session takes all changes of a table.
type splits []split

func newSplits(t receiver.Table, known *tracked) (all splits, err error) {
	if t.Range != nil {
		all = append(all, split{gap: rangeGap{Range: *t.Range}, inside: true})
	}
	for _, g := range known.Ranges {
		all = append(all, split{gap: g})
	}
	for i := range all {
		s := &all[i]
		s.cell = slices.Index(t.Columns, s.gap.Column)
		if s.filter, err = t.NewRangeFilter(&s.gap.Range); err != nil {
			return nil, err
		}
	}
	return all, nil
}

// takes reports whether a change belongs to this session. ok is false if it belongs to both sides, or that is unknown.
func (all splits) takes(c *rowchange.Change, at pgoutput.LSN) (takes, ok bool) {
	for i := range all {
		if takes, ok := all[i].takes(c, at); !takes || !ok {
			return false, ok
		}
	}
	return true, true
}

func (s *split) takes(c *rowchange.Change, at pgoutput.LSN) (takes, ok bool) {
	if !s.gap.covers(at) {
		return true, true
	}
	ours, theirs := false, false
	for _, row := range [...][]rowchange.Cell{c.Old, c.New} {
		if len(row) == 0 {
			continue
		}
		inside, err := s.filter.IncludesText(row[s.cell].Text)
		if err != nil || row[s.cell].Unchanged {
			return false, false
		}
		ours = ours || inside == s.inside
		theirs = theirs || inside != s.inside
	}
	return ours, ours != theirs
}
