package query

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"iter"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/base/keytext"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/pebblestate"
)

// Selection is a set of keys of one state: ranges that a scan seeks to, and conditions that it tests on each key. Its
// methods narrow it. It is for one goroutine at a time.
type Selection struct {
	keyReader
	leading int     // how many key columns the spans' prefixes hold
	spans   []span  // in key order, disjoint
	matches []match // all must hold
	// starts and contains test the text that is shown for a key.
	starts   []start // all must hold
	contains string  // in lower case
	// named has the values that contains spells in another way than they are shown. One of them is enough.
	named []match
}

// Name returns the name of the state.
func (s *Selection) Name() string { return s.schema.Name }

// Span holds the encoded keys with From <= key < To. A nil To is no bound.
type Span struct{ From, To []byte }

// span is a Span of keys that begin with a prefix.
type span struct {
	Span
	prefix []byte
}

// match requires a key column to have one of some encoded values.
type match struct {
	column int
	values [][]byte
}

// start requires the text of a key column to begin with a prefix.
type start struct {
	column int
	prefix string
}

// Select returns the keys whose leading columns equal keys. The spelling also applies to the selection's methods, and must
// not be keytext.Printed.
func (t *Table) Select(ctx context.Context, spelling keytext.Spelling, keys []string) (*Selection, error) {
	prefixes, err := t.Keys(ctx, spelling, keys)
	sel := &Selection{keyReader: t.keyReader(spelling), leading: len(keys)}
	for _, sp := range spansOf(prefixes) {
		sel.spans = append(sel.spans, span{sp, sp.From})
	}
	return sel, err
}

func (s *Selection) errorf(format string, args ...any) error {
	return batch.NewError(batch.Permanent, batch.CodeConfiguration, "query",
		phrase.Errorf("%s: %w", phrase.State(s.schema.Name), fmt.Errorf(format, args...)), "")
}

// Between keeps the encoded keys with from <= key < to. A nil from or to leaves that side unchanged.
func (s *Selection) Between(from, to []byte) {
	for i := range s.spans {
		s.spans[i].Narrow(from, to)
	}
}

// Narrow keeps the keys with from <= key < to. A nil from or to leaves that side unchanged.
func (s *Span) Narrow(from, to []byte) {
	if bytes.Compare(from, s.From) > 0 {
		s.From = from
	}
	if to != nil && (s.To == nil || bytes.Compare(to, s.To) < 0) {
		s.To = to
	}
}

// Range narrows the selection by the first key column after the leading ones. That column must start with prefix, and
// satisfy from <= value < to. Empty arguments are ignored.
func (s *Selection) Range(prefix, from, to string) error {
	if prefix == "" && from == "" && to == "" {
		return nil
	}
	if s.leading == len(s.schema.Key) {
		return s.errorf("no key column is left for a prefix or a range")
	}
	column := s.schema.Key[s.leading]
	if prefix != "" && column.Type != "string" && column.Type != "any" {
		return s.errorf("a prefix needs a string, and key column %s has type %s", column.Name, column.Type)
	}
	var bounds [2][]byte
	for i, text := range []string{from, to} {
		if text == "" {
			continue
		}
		v, err := s.bound(text)
		if err != nil {
			return s.errorf("key column %s: %w", column.Name, err)
		}
		bounds[i] = value.AppendKey(nil, v)
	}
	for i := range s.spans {
		sp := &s.spans[i]
		if prefix != "" {
			const terminator = 2 // the bytes that end a string in a key
			start := value.AppendKey(slices.Clip(sp.prefix), value.StringOf(prefix))
			start = start[:len(start)-terminator]
			sp.Narrow(start, enc.PrefixEnd(start))
		}
		sp.Narrow(slices.Concat(sp.prefix, bounds[0]), nil)
		if bounds[1] != nil {
			sp.Narrow(nil, slices.Concat(sp.prefix, bounds[1]))
		}
	}
	return nil
}

// bound reads the limit of a range. In a column of type any, that is a JSON value or else a string.
func (s *Selection) bound(text string) (value.Value, error) {
	if s.schema.Key[s.leading].Type != "any" || s.texts != nil {
		readings, err := s.read(s.leading, text)
		if err != nil {
			return value.Value{}, err
		}
		return readings[0][0], nil
	}
	if v, err := FromJSON("any", []byte(text)); err == nil {
		return value.Canonical(v), nil
	}
	return value.StringOf(text), nil
}

// Match keeps the keys that meet a condition COLUMN=TEXT.
func (s *Selection) Match(condition string) error {
	column, text, err := s.cutCondition(condition)
	if err != nil {
		return err
	}
	readings, err := s.read(column, text)
	if err != nil {
		return s.errorf("key column %s: %w", s.schema.Key[column].Name, err)
	}
	s.matches = append(s.matches, match{column, encodeEach(readings[0])})
	return nil
}

// StartingWith takes a condition COLUMN=TEXT, and keeps the keys in which that column is shown with TEXT at its start.
func (s *Selection) StartingWith(condition string) error {
	column, prefix, err := s.cutCondition(condition)
	if err == nil {
		s.starts = append(s.starts, start{column, prefix})
	}
	return err
}

// cutCondition splits COLUMN=TEXT at the longest name that fits, because a name may contain an equals sign.
func (s *Selection) cutCondition(condition string) (column int, text string, _ error) {
	column = -1
	for i, c := range s.schema.Key {
		if rest, ok := strings.CutPrefix(condition, c.Name+"="); ok && (column < 0 || len(rest) < len(text)) {
			column, text = i, rest
		}
	}
	if column < 0 {
		return 0, "", s.errorf("%q is not COLUMN=TEXT for a key column", condition)
	}
	return column, text, nil
}

// Containing keeps the keys of which some column contains text as it is shown, ignoring case. A decimal, a time or a
// null is also found by any other spelling of its whole value.
func (s *Selection) Containing(text string) {
	if text == "" {
		return
	}
	s.contains = strings.ToLower(text)
	for column := range s.schema.Key {
		readings, _ := s.read(column, text) // the text need not fit every column
		values := slices.DeleteFunc(slices.Concat(readings...), func(v value.Value) bool {
			return !v.IsNull() && v.Kind() != value.Decimal && v.Kind() != value.Time
		})
		s.named = append(s.named, match{column, encodeEach(values)})
	}
}

// NewestWindows keeps the n newest windows as of a snapshot, and any windows that start later.
func (s *Selection) NewestWindows(ctx context.Context, snap *pebblestate.Snapshot, n int) error {
	w := s.schema.Window
	if w == nil {
		return s.errorf("it has no windows of a fixed size")
	}
	last, err := snap.LastKey(ctx, s.schema.Name)
	if last == nil || err != nil {
		return err
	}
	start, _, err := value.DecodeKey(last)
	if err != nil {
		return err
	}
	step := float64(cmp.Or(w.Slide, w.Size))
	if w.Calendar {
		step *= 365.2425 / (12 * 31) // from the longest month to the average one
	}
	// Half a step of slack covers the days and months that are longer or shorter.
	back := (float64(n) - 0.5) * step
	if back >= math.MaxInt64 {
		return nil
	}
	if first, err := value.FromTime(start.Time().Add(-time.Duration(back))); err == nil {
		s.Between(value.AppendKey(nil, first), nil)
	}
	return nil
}

// hasConditions reports whether a key in the selection's ranges may still not be selected.
func (s *Selection) hasConditions() bool {
	return len(s.matches) > 0 || len(s.starts) > 0 || s.contains != ""
}

// IsAll reports whether nothing has narrowed the selection.
func (s *Selection) IsAll() bool {
	return len(s.spans[0].From) == 0 && s.spans[0].To == nil && !s.hasConditions()
}

// Bounds returns a range that includes all selected keys.
func (s *Selection) Bounds() (from, to []byte) { return s.spans[0].From, s.spans[len(s.spans)-1].To }

// Candidates iterates over the rows of a table in the selection's ranges. The caller tests them with Has. If start is
// not nil, it is the key of a row that an earlier iteration has yielded, and this one continues there.
func (s *Selection) Candidates(ctx context.Context, t *Table, start []byte) iter.Seq2[pebblestate.Row, error] {
	return func(yield func(pebblestate.Row, error) bool) {
		var unread []Span
		for _, sp := range s.spans {
			switch {
			case start == nil || bytes.Compare(start, sp.From) < 0:
				unread = append(unread, sp.Span)
			case sp.To == nil || bytes.Compare(start, sp.To) < 0:
				for row, err := range t.Scan(ctx, sp.Span, start) {
					if !yield(row, err) || err != nil {
						return
					}
				}
			}
		}
		t.ScanSpans(ctx, unread)(yield)
	}
}

// Has reports whether an encoded key is selected. A malformed key within the selection's ranges counts as selected, so
// that decoding it reports the error.
func (s *Selection) Has(key []byte) bool {
	if !slices.ContainsFunc(s.spans, func(sp span) bool {
		return bytes.Compare(sp.From, key) <= 0 && (sp.To == nil || bytes.Compare(key, sp.To) < 0)
	}) {
		return false
	}
	if !s.hasConditions() {
		return true
	}
	values := make([]value.Value, len(s.schema.Key))
	encoded := make([][]byte, len(values))
	for i := range values {
		v, rest, err := value.DecodeKey(key)
		if err != nil {
			return true
		}
		values[i] = v
		encoded[i] = key[:len(key)-len(rest)]
		key = rest
	}
	holds := func(m match) bool { return containsKey(m.values, encoded[m.column]) }
	for _, m := range s.matches {
		if !holds(m) {
			return false
		}
	}
	if len(s.starts) == 0 && s.contains == "" {
		return true
	}
	shown := s.shown(values)
	for _, st := range s.starts {
		if !slices.ContainsFunc(shown[st.column], func(text string) bool { return strings.HasPrefix(text, st.prefix) }) {
			return false
		}
	}
	contains := func(text string) bool { return strings.Contains(strings.ToLower(text), s.contains) }
	return slices.ContainsFunc(slices.Concat(shown...), contains) || slices.ContainsFunc(s.named, holds)
}

// shown returns the texts that tables and the console show for each column of a key. It may modify the key.
func (s *Selection) shown(key []value.Value) [][]string {
	if s.texts != nil {
		s.texts.Convert(key)
	}
	all := make([][]string, len(key))
	for i, v := range key {
		text := string(value.AppendText(nil, v))
		all[i] = []string{text}
		if v.Kind() == value.Time {
			all[i] = append(all[i], strings.Replace(text, "T", " ", 1))
		}
	}
	return all
}
