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

// A partition that is dropped, detached or attached changes only the rows within its bounds, so only those are resynced.
// The table is suspended meanwhile, but the session continues to take the changes outside that range. The fork copies
// and follows the rows inside it. Both decide by a row's value, so it does not matter which partitions cover the range
// by then. Whatever cannot be assigned to one side makes it a resync of the whole table.

// rangeGap is a range of a table whose changes were missed. The state keeps it.
type rangeGap struct {
	receiver.Range
	Cause string `json:"cause"`
	// Point is 0 until the range has been resynced. It is then like tracked.Point for its rows.
	Point pgoutput.LSN `json:"point,omitempty"`
}

// isOpen reports whether g, which may be nil, waits for its resync.
func (g *rangeGap) isOpen() bool { return g != nil && g.Point == 0 }

// covers reports whether the range's changes at a position come from the fork. g may be nil.
func (g *rangeGap) covers(at pgoutput.LSN) bool { return g != nil && (g.Point == 0 || at < g.Point) }

// noteMovedPartitions notes the range of the partitions that have left or joined a table, and brings known.Seen up to date
// for them. It changes nothing unless the stored columns decide exactly which rows those have.
func (s *session) noteMovedPartitions(ctx context.Context, t receiver.Table, known *tracked, now *relation) (noted bool, _ error) {
	catchesUp := !known.Range.isOpen() && known.Range.covers(s.position())
	if s.forked || !s.db.heals() || known.Seen.OID != now.OID || now.PartitionedBy == "" || catchesUp {
		return false, nil
	}
	seen := *known.Seen
	seen.Parts = nil
	var moved []part
	var g gap
	for _, old := range known.Seen.Parts {
		if p := now.part(old.OID); p != nil && p.Link == old.Link {
			seen.Parts = append(seen.Parts, old)
			continue
		}
		moved = append(moved, old)
		g = g.or(certain("its partition %s was detached or dropped", old.Name))
	}
	for _, p := range attachedSince(&seen, now) {
		more, err := attachedGap(ctx, s.control, p)
		if err != nil {
			return false, err
		}
		if more.cause != "" {
			moved = append(moved, p)
			seen.Parts = append(seen.Parts, p)
			g = g.or(more)
		}
	}
	for _, old := range moved {
		if p := now.part(old.OID); p != nil && p.Bound != old.Bound { // it has returned with other bounds
			moved = append(moved, *p)
		}
	}
	missed := &rangeGap{Range: receiver.Range{Column: now.PartitionedBy}, Cause: g.cause}
	if known.Range.isOpen() { // the range then grows even by equal bounds, which supersedes its resync
		missed.Range = known.Range.Range
	}
	for _, p := range moved {
		if !addBound(&missed.Range, p.Bound) {
			return false, nil
		}
	}
	if moved == nil || !isDecidable(t, known, now, &missed.Range) {
		return false, nil
	}
	isMoved := func(oid uint32) bool { return slices.ContainsFunc(moved, func(p part) bool { return p.OID == oid }) }
	known.Suspicions = slices.DeleteFunc(known.Suspicions, func(s suspicion) bool { return isMoved(s.Part) })
	known.Empty = slices.DeleteFunc(known.Empty, isMoved)
	known.Seen = seen.lasting()
	known.Range = missed
	s.env.Logger.Info("the rows of a partition are copied again", "table", t.Source, "cause", g.cause, "rows", conditionOf(&missed.Range))
	return true, nil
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

// addBound adds the values of a partition to a range. It returns false for a default or hash partition, and for a list
// with null.
func addBound(r *receiver.Range, bound string) bool {
	if m := intervalBound.FindStringSubmatch(bound); m != nil {
		r.Intervals = append(slices.Clip(r.Intervals), receiver.Interval{From: unquoted(m[1]), To: unquoted(m[2])})
		return true
	}
	if !listBound.MatchString(bound) {
		return false
	}
	for _, literal := range boundValue.FindAllString(bound, -1) {
		r.Values = append(slices.Clip(r.Values), *unquoted(literal))
	}
	return true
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

// split divides the changes of a table between a session and its fork.
type split struct {
	gap    *rangeGap
	filter receiver.RangeFilter
	cell   int  // of the range's column in a record
	inside bool // this session takes the rows in the range
}

// newSplit returns nil if the session takes all changes of a table.
func newSplit(t receiver.Table, known *tracked) (_ *split, err error) {
	s := &split{gap: known.Range}
	if t.Range != nil {
		s = &split{gap: &rangeGap{Range: *t.Range}, inside: true}
	}
	if s.gap == nil {
		return nil, nil
	}
	s.cell = slices.Index(t.Columns, s.gap.Column)
	s.filter, err = t.NewRangeFilter(&s.gap.Range)
	return s, err
}

// takes reports whether a change belongs to this session. ok is false if it belongs to both sides, or that is unknown.
func (s *split) takes(c *rowchange.Change, at pgoutput.LSN) (takes, ok bool) {
	if s == nil || !s.gap.covers(at) {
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
