package engine

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/names"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/op/view"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/query"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/state"
)

// Windowed is the key of a state with tumbling windows, for [ReadState].
type Windowed[K comparable] struct {
	Start time.Time // UTC
	Key   K
}

func (w *Windowed[K]) decode(key []byte) error {
	start, rest, err := value.DecodeKey(key)
	if err != nil {
		return err
	}
	codec, err := value.KeyOf[K]()
	if err != nil {
		return err
	}
	w.Start = time.Unix(0, start.Nanos()).UTC()
	w.Key, err = codec.Decode(rest)
	return err
}

// Spanned is the key of a state with sliding, session or count windows, for [ReadState].
type Spanned[K comparable] struct {
	Window Span
	Key    K
}

func (s *Spanned[K]) decode(key []byte) (err error) {
	if s.Window, key, err = decodeSpan(key); err != nil {
		return err
	}
	codec, err := value.KeyOf[K]()
	if err == nil {
		s.Key, err = codec.Decode(key)
	}
	return err
}

// decodeSpan reads the start and the end of a window from the beginning of a key.
func decodeSpan(key []byte) (_ Span, rest []byte, err error) {
	start, rest, err := value.DecodeKey(key)
	if err != nil {
		return Span{}, nil, err
	}
	end, rest, err := value.DecodeKey(rest)
	switch {
	case err != nil:
		return Span{}, nil, err
	case start.Kind() == value.Time && end.Kind() == value.Time:
		return timeSpan(start.Nanos(), end.Nanos()), rest, nil
	case start.Kind() == value.Int && end.Kind() == value.Int:
		return Span{First: start.Int(), Limit: end.Int()}, rest, nil
	}
	return Span{}, nil, errors.New("it does not begin with a window")
}

func (w *Windowed[K]) leads(s *state.Schema) bool { return s.Window != nil && s.Window.Slide == 0 }
func (s *Spanned[K]) leads(of *state.Schema) bool { return spanned(of) }

// spanned reports whether a state's keys begin with the start and the end of a window.
func spanned(s *state.Schema) bool {
	return len(s.Key) > 1 && s.Key[0].Name == "window_start" && s.Key[1].Name == "window_end"
}

type windowedKey interface {
	decode(key []byte) error
	leads(s *state.Schema) bool // reports whether the state's keys begin with this kind of window
}

// ReadState loads all rows of a state into a map, and returns the txid that they are from. To read part of a state, use
// a [Reader]. K is the type of the group's key, within [Windowed] or [Spanned] if the state has windows. V is as for
// [NewReader]. Before the first commit the map is empty.
func ReadState[K comparable, V any](ctx context.Context, h *Handle, name string) (map[K]V, batch.Txid, error) {
	answers, snap, err := h.run.ReadRows()
	if err != nil {
		return nil, 0, err
	}
	defer snap.Close() //nolint:errcheck // it only reads
	read := answers.Rewind(snap, name).Snapshot
	rows, err := readAll[K, V](ctx, answers, read, name, h.schemas)
	return rows, read.Txid(), h.spell(err)
}

// ReadSnapshot is like [ReadState], but reads from a snapshot. A snapshot from before the first commit does not know
// the pipeline's states, so every name gives an empty map.
func ReadSnapshot[K comparable, V any](ctx context.Context, snap *pebblestate.Snapshot, name string) (map[K]V, error) {
	answers, err := query.NewReadGate(nil, query.ReadGateOptions{}).At(snap)
	if err != nil {
		return nil, err
	}
	if snap.Txid() == 0 {
		return map[K]V{}, answers.CheckReadable(ctx, snap, name)
	}
	return readAll[K, V](ctx, answers, snap, name, nil)
}

// readAll reads all rows of a state. A state that is in planned, but not yet in the snapshot, has no rows.
func readAll[K comparable, V any](
	ctx context.Context, answers *query.Answers, snap *pebblestate.Snapshot, name string, planned []state.Schema,
) (map[K]V, error) {
	stored, err := snap.Schemas()
	if err != nil {
		return nil, err
	}
	schema, err := findSchema(append(stored, planned...), name)
	if err != nil {
		return nil, err
	}
	decodeValue, err := valueDecoder[V](schema, answers.GoTypes(name))
	if err != nil {
		return nil, readError(name, err)
	}
	decodeKey, err := keyDecoder[K](schema)
	if err != nil {
		return nil, readError(name, err)
	}
	if err := answers.CheckReadableAs(ctx, snap, &schema); err != nil {
		return nil, err
	}
	if err := checkReader(answers.GoTypes(name), &schema, keyTypeOf[K](), reflect.TypeFor[V]()); err != nil {
		return nil, readError(name, err)
	}
	rows := map[K]V{}
	for row, err := range query.StoredRows(ctx, snap, schema) {
		if err != nil {
			return nil, err
		}
		k, err := decodeKey(row.Key)
		if err != nil {
			return nil, readError(name, fmt.Errorf("key %x: %w", row.Key, err))
		}
		var v V
		if err := decodeValue(row.Value, &v); err != nil {
			return nil, readError(name, fmt.Errorf("value of %v: %w", k, err))
		}
		rows[k] = v
	}
	return rows, nil
}

// findSchema returns the first schema with the given name.
func findSchema(schemas []state.Schema, name string) (state.Schema, error) {
	var have []string
	for _, s := range schemas {
		if s.Name == name {
			return s, nil
		}
		have = append(have, s.Name)
	}
	slices.Sort(have)
	remedy := "the states are " + strings.Join(slices.Compact(have), ", ")
	if near, ok := names.Nearest(name, have); ok {
		remedy = "did you mean " + near + "?"
	}
	err := fmt.Errorf("no state %q", name)
	return state.Schema{}, batch.NewError(batch.Permanent, batch.CodeConfiguration, "", err, remedy)
}

func keyDecoder[K comparable](schema state.Schema) (func([]byte) (K, error), error) {
	var probe K
	key, windowed := any(&probe).(windowedKey)
	switch {
	case !windowed && spanned(&schema):
		return nil, errors.New("it has windows; read its keys as engine.Spanned")
	case !windowed && schema.Window != nil:
		return nil, errors.New("it has windows; read its keys as engine.Windowed")
	case windowed && !key.leads(&schema) && spanned(&schema):
		return nil, errors.New("it has sliding, session or count windows; read its keys as engine.Spanned")
	case windowed && !key.leads(&schema) && schema.Window != nil:
		return nil, errors.New("it has tumbling windows; read its keys as engine.Windowed")
	case windowed && !key.leads(&schema):
		return nil, errors.New("it has no windows; its key is neither Windowed nor Spanned")
	case windowed:
		return func(key []byte) (k K, err error) {
			err = any(&k).(windowedKey).decode(key)
			return k, err
		}, nil
	}
	codec, err := value.KeyOf[K]()
	if err != nil {
		return nil, err
	}
	return func(key []byte) (K, error) { return codec.Decode(view.ShownKey(schema, key)) }, nil
}

func valueDecoder[V any](schema state.Schema, stored plan.StoredTypes) (func([]byte, *V) error, error) {
	written := writersIn(stored, schema.Values)
	if schema.Kind == "aggregate" {
		return decoderOf[V](schema.Values, written)
	}
	row, err := rowReader[V](written)
	if err != nil {
		return nil, err
	}
	return func(b []byte, v *V) (err error) {
		*v, err = row.Decode(view.ShownValue(schema, b))
		return err
	}, nil
}
