package engine

import (
	"bytes"
	"strings"
	"time"

	"github.com/tridentd/tridentd/internal/base/probe"
	"github.com/tridentd/tridentd/internal/base/value"
)

// This file describes the arguments through which a user's function reads and writes the engine's memory, so that a
// determinism check can compare calls.

// viewerOf implements probe.Function.Viewer.
func viewerOf(argument any) func() probe.View {
	if a, ok := argument.(interface{ view() probe.View }); ok {
		return a.view
	}
	return nil
}

func (b *Batch) view() probe.View {
	v := probe.View{Hidden: []any{b.Txid(), b.Partition(), b.Offset()}}
	if b.rc != nil {
		v.Record = b.rc.record()
	}
	return v
}

func (g *Group[K]) view() probe.View {
	return probe.View{Input: struct{ Key, Rows any }{g.Key, valuesOf(g.sides)}}
}

func (j *Joined[K]) view() probe.View {
	return probe.View{Input: struct{ Key, Rows any }{j.Key, valuesOf(j.sides)}, Hidden: j.at}
}

func valuesOf(sides []side) (all []any) {
	for _, s := range sides {
		all = append(all, s.(interface{ values() any }).values())
	}
	return all
}

func (s *sideOf[T]) values() any { return s.vals }

func (s *KV[K, V]) view() probe.View {
	s.written = writtenRows{}
	return probe.View{ReadsState: true, Output: func() any { return s.written }}
}

func (s *KV[K, V]) decode(row []byte) (any, error) { return s.row.Decode(row) }

func (e *MapEntries[K, V]) decode(row []byte) (any, error) {
	var v V
	err := e.of.decodeValue(row, &v)
	return v, err
}

// writtenRows has the rows that an observed call has set or deleted, by their keys as text. It is nil in other calls.
type writtenRows map[string]any

// note adds a row of the named map, if any. row is nil for a deletion.
func (w writtenRows) note(name string, key, row []byte, decode func([]byte) (any, error)) {
	text := strings.TrimSpace(name + " " + value.KeyText(key))
	w[text] = "deleted"
	if row != nil {
		w[text] = decodedOrError(decode(bytes.Clone(row)))
	}
}

func decodedOrError(v any, err error) any {
	if err != nil {
		return err
	}
	return v
}

// keyedEffects is what a call of an updater has done.
type keyedEffects struct {
	Value   any
	Emitted []any
	Entries writtenRows
	Timers  map[string]bool // false for one that has been cancelled
	Failure error
}

func (k *Keyed[K, V, R]) view() probe.View {
	k.maps.written = writtenRows{}
	return probe.View{
		Input:      struct{ Key, Value any }{k.Key(), k.storedValue()},
		Hidden:     []any{k.call.Context.Batch.Txid, k.Time(), k.Watermark()},
		ReadsState: len(k.maps.declared) > 0,
		Output:     k.effects,
	}
}

func (k *Keyed[K, V, R]) storedValue() any {
	if row := k.call.Value(); len(row) > 0 {
		return decodedOrError(k.values.Decode(row))
	}
	return nil
}

func (k *Keyed[K, V, R]) effects() any {
	results, timers, failure := k.call.Effects()
	e := keyedEffects{Value: k.storedValue(), Entries: k.maps.written, Timers: map[string]bool{}, Failure: failure}
	k.maps.written = nil
	for _, encoded := range results {
		e.Emitted = append(e.Emitted, decodedOrError(decodeWire(k.results, encoded)))
	}
	for at, isSet := range timers { // order: the result is a map
		e.Timers[timeOrZero(at).Format(time.RFC3339Nano)] = isSet
	}
	return e
}
