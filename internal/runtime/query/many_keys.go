package query

import (
	"context"
	"iter"
	"slices"

	"github.com/tridentd/tridentd/pebblestate"
)

// This file reads many keys or spans at a time. In a cluster, they share one request to each slot if they are sorted.

// GetMany iterates over the rows with the given keys, in the order of keys. It skips keys that have no row.
func GetMany(ctx context.Context, snap *pebblestate.Snapshot, name string, keys [][]byte) iter.Seq2[pebblestate.Row, error] {
	if pebblestate.InSlots(snap, name) {
		read := pebblestate.SlotRead{State: name, Shard: pebblestate.AllShards, Access: pebblestate.Points}
		for _, key := range keys {
			read.Ranges = append(read.Ranges, pebblestate.Range{From: key})
		}
		return ReadSlots(ctx, snap, read)
	}
	return func(yield func(pebblestate.Row, error) bool) {
		for _, key := range keys {
			val, found, err := snap.Get(ctx, name, key)
			if !found && err == nil {
				continue
			}
			if !yield(pebblestate.Row{Key: key, Value: val}, err) || err != nil {
				return
			}
		}
	}
}

// ScanMany iterates over the rows in one span after another.
func ScanMany(ctx context.Context, snap *pebblestate.Snapshot, name string, spans []Span) iter.Seq2[pebblestate.Row, error] {
	if pebblestate.InSlots(snap, name) {
		return ReadSlots(ctx, snap, SlotReadOf(name, spans))
	}
	return func(yield func(pebblestate.Row, error) bool) {
		for _, span := range spans {
			for row, err := range snap.Scan(ctx, name, span.From, span.To) {
				if !yield(row, err) || err != nil {
					return
				}
			}
		}
	}
}

// ReadSlots iterates over some rows of a state that is pebblestate.InSlots.
func ReadSlots(ctx context.Context, snap *pebblestate.Snapshot, read pebblestate.SlotRead) iter.Seq2[pebblestate.Row, error] {
	return func(yield func(pebblestate.Row, error) bool) {
		err := pebblestate.ReadSlots(ctx, snap, read, func(key, val []byte) bool {
			return yield(pebblestate.Row{Key: key, Value: val}, nil)
		})
		if err != nil {
			yield(pebblestate.Row{}, err)
		}
	}
}

// SlotReadOf returns the read of some spans of a state, forward and in all shards.
func SlotReadOf(name string, spans []Span) pebblestate.SlotRead {
	read := pebblestate.SlotRead{State: name, Shard: pebblestate.AllShards, Ranges: make([]pebblestate.Range, len(spans))}
	for i, span := range spans {
		read.Ranges[i] = pebblestate.Range(span)
	}
	return read
}

// ScanSpans is Scan for one span after another.
func (t *Table) ScanSpans(ctx context.Context, spans []Span) iter.Seq2[pebblestate.Row, error] {
	switch {
	case len(spans) > 1 && t.Stream == nil && t.Schema.Kind != "opaque" && t.BatchesSpans(): // an opaque state may have pages
		read := SlotReadOf(t.Schema.Name, spans)
		if !slices.ContainsFunc(spans, func(s Span) bool { return !t.isOneRow(s) }) {
			read.Access = pebblestate.Points
		}
		return ReadSlots(ctx, t.snap, read)
	case len(spans) > 0 && t.Stream != nil && t.BatchesSpans():
		return t.scanStream(ctx, ResultKeys{inSlots: spans}, nil)
	}
	return func(yield func(pebblestate.Row, error) bool) {
		for _, span := range spans {
			for row, err := range t.Scan(ctx, span, nil) {
				if !yield(row, err) || err != nil {
					return
				}
			}
		}
	}
}

// BatchesSpans reports whether ScanSpans asks the slots of a cluster for its spans together.
func (t *Table) BatchesSpans() bool {
	if t.Stream == nil {
		return pebblestate.InSlots(t.snap, t.Schema.Name)
	}
	return len(t.Stream.Parts) == 1 && pebblestate.InSlots(t.snap, t.Stream.Parts[0].Exchange.Rows().Schema.Name)
}
