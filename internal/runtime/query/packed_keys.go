package query

import (
	"bytes"
	"context"
	"slices"

	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/runtime/packing"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/state"
)

// sortedBytes limits the memory in which a reader sorts packed keys. More keys take several passes over the runs.
const sortedBytes = 8 << 20

// eachKey calls yield with each key in a span of an operator's state and its value, in key order, whether the key has a
// row or is packed into a run.
func (t *Table) eachKey(ctx context.Context, span Span, yield func(key, val []byte) error) error {
	span.Narrow(nil, []byte{state.IndexMark})
	for bytes.Compare(span.From, span.To) < 0 {
		page, err := t.firstPacked(ctx, span)
		if err != nil {
			return err
		}
		if err := t.mergeWithRows(ctx, page, yield); err != nil {
			return err
		}
		span.From = page.To
	}
	return nil
}

// firstPacked returns the packed keys of as much of the beginning of a span as fits in memory.
func (t *Table) firstPacked(ctx context.Context, span Span) (*packedPage, error) {
	page := &packedPage{Span: span}
	scanner := packing.Scanner{Schema: &t.Schema}
	runs := packing.Prefix(&t.Schema)
	for row, err := range t.Scan(ctx, Span{runs, enc.PrefixEnd(runs)}, nil) {
		if err != nil {
			return nil, err
		}
		if err := scanner.Next(ctx, row.Key, row.Value, page.add); err != nil {
			return nil, err
		}
	}
	page.sort()
	return page, nil
}

// mergeWithRows yields the keys of a page together with those in its span that have rows.
func (t *Table) mergeWithRows(ctx context.Context, page *packedPage, yield func(key, val []byte) error) error {
	runs := packing.Prefix(&t.Schema)
	for row, err := range t.Scan(ctx, page.Span, nil) {
		if err != nil {
			return err
		}
		if bytes.HasPrefix(row.Key, runs) {
			continue
		}
		if err := page.takeBefore(row.Key, yield); err != nil {
			return err
		}
		if err := yield(row.Key, row.Value); err != nil {
			return err
		}
	}
	return page.takeBefore(page.To, yield)
}

// packedPage holds all packed keys in its span. It shortens the span to stay within sortedBytes.
type packedPage struct {
	Span
	rows []pebblestate.Row
	size int
}

func sizeInPage(row pebblestate.Row) int {
	const perRow = 48
	return perRow + len(row.Key) + len(row.Value)
}

func (p *packedPage) add(k packing.Key) {
	if bytes.Compare(k.Key, p.From) < 0 || bytes.Compare(k.Key, p.To) >= 0 {
		return
	}
	row := pebblestate.Row{Key: bytes.Clone(k.Key), Value: bytes.Clone(k.Value)}
	p.rows = append(p.rows, row)
	p.size += sizeInPage(row)
	if p.size > sortedBytes && len(p.rows) > 1 {
		p.halve()
	}
}

func (p *packedPage) halve() {
	p.sort()
	half := len(p.rows) / 2
	p.To = p.rows[half].Key
	for _, row := range p.rows[half:] {
		p.size -= sizeInPage(row)
	}
	p.rows = slices.Delete(p.rows, half, len(p.rows))
}

func (p *packedPage) sort() {
	slices.SortFunc(p.rows, func(a, b pebblestate.Row) int { return bytes.Compare(a.Key, b.Key) })
}

// takeBefore yields and removes the keys that are less than end. The page must be sorted.
func (p *packedPage) takeBefore(end []byte, yield func(key, val []byte) error) error {
	n := countBefore(p.rows, end)
	for _, row := range p.rows[:n] {
		if err := yield(row.Key, row.Value); err != nil {
			return err
		}
	}
	p.rows = p.rows[n:]
	return nil
}
