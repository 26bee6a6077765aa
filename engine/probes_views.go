package engine

import (
	"bytes"
	"reflect"
	"strings"
	"time"

	"github.com/tridentd/tridentd/internal/base/probe"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/plan"
)

// This file describes the arguments through which a user's function reads and writes the engine's memory, so that a
// determinism check can compare calls.

// viewerOf implements probe.Function.Viewer.
func viewerOf(argument any) func() probe.View {
	if k, ok := argument.(anyKeyed); ok {
		return k.untyped().view
	}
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

// decodeAny returns the value of a stored entry.
func (m *mapDef) decodeAny(row []byte) (any, error) {
	if m.values == nil {
		return struct{}{}, nil
	}
	return decodeNew(m.typeOf("Value"), func(box any) error { return m.values.DecodeInto(row, box) })
}

// decodeNew returns the value that decode stores in a new variable.
func decodeNew(t reflect.Type, decode func(box any) error) (any, error) {
	variable := reflect.New(t)
	err := decode(variable.Interface())
	return variable.Elem().Interface(), err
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

func (k *keyedCall) view() probe.View {
	k.written = writtenRows{}
	keys := k.def.group.codec
	key := decodedOrError(decodeNew(keys.Type(), func(box any) error { return keys.Bind(box).Decode(k.Key()) }))
	return probe.View{
		Input:      struct{ Key, Value any }{key, k.storedValue()},
		Hidden:     []any{k.Context.Batch.Txid, timeOrZero(k.Time), k.watermark(), k.span()},
		ReadsState: len(k.def.maps) > 0,
		Output:     k.effects,
	}
}

func (k *keyedCall) storedValue() any {
	if row := k.Value(); len(row) > 0 {
		return decodedOrError(decodeNew(k.def.valueType, func(box any) error { return k.def.values.DecodeInto(row, box) }))
	}
	return nil
}

func (k *keyedCall) effects() any {
	results, timers, failure := k.Effects()
	e := keyedEffects{Value: k.storedValue(), Entries: k.written, Timers: map[string]bool{}, Failure: failure}
	k.written = nil
	for _, encoded := range results {
		decode := func(box any) error {
			_, err := k.def.resultWire.DecodeInto(encoded, box)
			return err
		}
		e.Emitted = append(e.Emitted, decodedOrError(decodeNew(k.def.results.of.Type, decode)))
	}
	for t, isSet := range timers { // order: the result is a map
		text := timeOrZero(t.At).Format(time.RFC3339Nano)
		if t.Clock == plan.ClockBatch && k.def.handles(plan.ClockEvent) {
			text += " in batch time"
		}
		e.Timers[text] = isSet
	}
	return e
}
