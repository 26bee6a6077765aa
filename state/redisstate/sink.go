package redisstate

import (
	"context"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/doctor"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/internal/client/capacity"
	"github.com/tridentd/tridentd/internal/client/redisdb"
	"github.com/tridentd/tridentd/internal/client/sinkport"
	"github.com/tridentd/tridentd/sink"
	"github.com/tridentd/tridentd/state"
)

// Hash is a sink that keeps the last row of each key in a hash, in the layout of a state. A record's value is a JSON
// object with the columns. A record without a value deletes the entry whose key columns are in its key, also as an
// object. Go pipelines use it through [Rows].
type Hash struct {
	Store   Store    // its Key names the hash
	Columns []string // those that are not in Key form an entry's value
	Key     []string // the columns that form an entry's field
	// Untyped lists the columns that can hold any value of JSON. If the key is one such column, a string that is valid
	// JSON keeps its quotes in the field, so that 1 and "1" are two entries.
	Untyped []string
}

func configError(remedy, format string, args ...any) error {
	return batch.NewError(batch.Permanent, batch.CodeConfiguration, "redis", fmt.Errorf(format, args...), remedy)
}

// Validate checks the settings without I/O.
func (h Hash) Validate() error {
	if len(h.Key) == 0 {
		return configError("name the columns that identify a row", "a Redis sink needs a key")
	}
	for _, k := range h.Key {
		if !slices.Contains(h.Columns, k) {
			return configError("add it to the columns", "the key %s is not a column", k)
		}
	}
	if h.Store.form != Plain {
		return configError("remove Values", "a Redis sink writes only plain values")
	}
	return nil
}

// Describe names the hash and its columns.
func (h Hash) Describe() string {
	return fmt.Sprintf("redis hash %s (%s) by %s", h.Store.key, strings.Join(h.Columns, ", "), strings.Join(h.Key, ", "))
}

func (h Hash) schema(name string) state.Schema {
	s := state.Schema{Name: name}
	for _, k := range h.Key {
		column := state.Column{Name: k}
		if slices.Contains(h.Untyped, k) {
			column.Type = "any"
		}
		s.Key = append(s.Key, column)
	}
	for _, c := range h.Columns {
		if !slices.Contains(h.Key, c) {
			s.Values = append(s.Values, state.Column{Name: c})
		}
	}
	return s
}

// Open returns the sink of one run. It does no I/O.
func (h Hash) Open(pipeline, name string, env emitter.Env) (sink.Sink, error) {
	if err := h.Validate(); err != nil {
		return nil, err
	}
	t, err := h.Store.open(pipeline, h.schema(name), env.Dir)
	if err != nil {
		return nil, err
	}
	if _, slot, ok := strings.Cut(name, ".slot-"); ok && env.Divided {
		t.prefix += "slot-" + slot + ":"
	}
	t.ours = true // entries that are there before the first batch stay, like the rows of a table
	s := &hashSink{Sink: t, t: t}
	s.Port = sinkport.New(s, abilities{exclusive{t}, h})
	return s, nil
}

// Check implements doctor.Checker.
func (h Hash) Check(ctx context.Context, env doctor.Env) []doctor.Finding {
	return h.Store.check(ctx, "sink "+env.Sink, "the pipeline then stops with sink_behind", h.schema(env.Sink), env)
}

// hashSink adapts a table to the output of a stream, in which a key can occur more than once.
type hashSink struct {
	sink.Sink
	sinkport.Port
	t *table
}

// lostRowsScript returns 'lost' if the hash KEYS[1] does not have the number of rows that the progress hash KEYS[2] counts.
const lostRowsScript = `
return redis.call('HLEN', KEYS[1]) == tonumber(redis.call('HGET', KEYS[2], 'rows') or '0') and 'intact' or 'lost'`

// Progress implements sink.Sink. Like a claim, it reports no output if another client has added or removed entries.
func (s hashSink) Progress(ctx context.Context) (sink.Progress, error) {
	p, err := s.t.Progress(ctx)
	if err != nil || p.Txid == 0 {
		return p, err
	}
	replies, err := s.t.do(ctx, redisdb.Command{"EVAL", lostRowsScript, "2", s.t.key, s.t.counted})
	if err == nil && text(replies[0]) == "lost" {
		p = sink.Progress{Epoch: p.Epoch}
	}
	return p, s.t.failure("counting rows", err)
}

// abilities has the methods of a hashSink that only the runtime calls.
type abilities struct {
	exclusive
	hash Hash
}

// BatchDeadline implements capacity.Declarer.
func (abilities) BatchDeadline() capacity.Deadline { return capacity.OfEachStep }

// Replace implements sinkport.Replacer.
func (r abilities) Replace(ctx context.Context, refill sinkport.Refill) error {
	return r.t.Refill(ctx, r.ofTable(refill))
}

// ExtraKeys implements sinkport.Replacer.
func (r abilities) ExtraKeys(ctx context.Context, refill sinkport.Refill, found func(key string)) error {
	return r.t.failure("comparing the rows", r.t.extraFields(ctx, r.ofTable(refill), found))
}

// ofTable prepares the table for a refill, and gives each row the key that it needs.
func (r abilities) ofTable(refill sinkport.Refill) sink.Refill {
	r.t.keptBy = max(slices.Index(r.hash.Key, refill.Bound), 0)
	rows := refill.Rows
	refill.Rows = func(yield func(*sink.Record, error) bool) {
		for row, err := range rows {
			if err == nil {
				row = &sink.Record{Key: row.Value, Value: row.Value} // the value has the key's columns too
			}
			if !yield(row, err) {
				return
			}
		}
	}
	return refill.Refill
}

// Rekey implements sinkport.Rekeyer.
func (r abilities) Rekey(former sinkport.Form, migration batch.Txid) {
	r.hash.Key = former.Key
	r.t.formerKeys = newReader(r.hash.schema("").Key)
	for i, name := range former.Key {
		if former.Types[name].Kind == "int" {
			r.t.formerKeys.unquoted = append(r.t.formerKeys.unquoted, i)
		}
	}
	r.t.rekeyedAt = migration
}

// Claim implements sink.Sink. If the hash has lost entries, Claim returns zero progress. Unlike a state, a sink cannot
// be refilled, so that stops the run unless it is a fresh start.
func (s hashSink) Claim(ctx context.Context, epoch batch.Epoch) (sink.Progress, error) {
	p, err := s.t.Claim(ctx, epoch)
	s.t.stale = false
	return p, err
}

// Streamer implements sink.Streamer.
func (s *hashSink) Streamer() sink.Streamer { return s }

// Prepare implements sink.Sink.
func (s hashSink) Prepare(ctx context.Context, out *sink.Output) error {
	if out.Stream != nil {
		return s.t.Prepare(ctx, keyedStream(out))
	}
	last, _ := s.lastOfEachKey(out)
	return s.t.Prepare(ctx, last)
}

// Screen implements sink.Screener. It refuses the rows whose key is null.
func (s hashSink) Screen(ctx context.Context, out *sink.Output, limit int) ([]sink.Refusal, error) {
	if out.Stream != nil {
		return s.t.Screen(ctx, keyedStream(out), limit)
	}
	last, refused := s.lastOfEachKey(out)
	if len(refused) > 0 {
		return refused, nil
	}
	return nil, s.t.Prepare(ctx, last)
}

// keyedStream returns a copy of a streamed output whose records have the keys that a table needs. Their keys may not fit
// in memory, so a key can occur more than once, and commitScript applies its last record.
func keyedStream(out *sink.Output) *sink.Output {
	keyed := *out
	keyed.Stream = sink.NewStream(func(yield func(sink.Part) bool) error {
		for part := range out.Pieces() {
			part.Records = slices.Clone(part.Records)
			for i, r := range part.Records {
				if r.Value != nil {
					part.Records[i].Key = r.Value
				}
			}
			if !yield(part) {
				break
			}
		}
		return out.Err()
	})
	return &keyed
}

// lastOfEachKey returns a copy of out with only the last record of each key, so that fewer are sent. Records without
// a valid key stay in the copy. Those that are not deletes are also returned as refusals.
func (s hashSink) lastOfEachKey(out *sink.Output) (_ *sink.Output, refused []sink.Refusal) {
	type place struct{ part, record int }
	places := map[string]place{}
	last, index := *out, 0
	last.Parts = make([]sink.Part, len(out.Parts))
	for i, part := range out.Parts {
		kept := &last.Parts[i]
		kept.Partition = part.Partition
		for _, r := range part.Records {
			if r.Value != nil {
				r.Key = r.Value
			}
			field, _, err := s.t.fieldOf(&sink.Record{Key: r.Key})
			switch at, seen := places[field]; {
			case err != nil:
				kept.Records = append(kept.Records, r)
				if r.Value != nil {
					refused = append(refused, sink.Refusal{Index: index, Cause: err.Error()})
				}
			case seen:
				last.Parts[at.part].Records[at.record] = r
			default:
				places[field] = place{i, len(kept.Records)}
				kept.Records = append(kept.Records, r)
			}
			index++
		}
	}
	return &last, refused
}

// Target is an engine.Target that keeps the last value of each key in a hash.
type Target[T any] struct {
	tableKey

	hash   Hash
	encode codec.Encode[T]
	err    error
}

type tableKey = sinkport.TableKey

// Rows returns a target for the hash that the store's Key names. T is a struct, and key names the fields that identify
// a row, as codec.JSON spells them. With engine.UpsertTo, a row that is deleted is removed from the hash.
func Rows[T any](s Store, key ...string) Target[T] {
	t := Target[T]{hash: Hash{Store: s, Key: slices.Clone(key)}}
	t.tableKey = sinkport.NewTableKey(t.hash.Key)
	fields, err := codec.Fields[T]()
	if err == nil {
		t.encode, err = codec.EncodeRow[T]()
	}
	for _, f := range fields {
		t.hash.Columns = append(t.hash.Columns, f.Name)
	}
	if t.err = t.hash.Validate(); err != nil {
		t.err = configError("use a struct whose fields JSON can hold", "%s: %w", reflect.TypeFor[T](), err)
	}
	return t
}

// Describe names the hash and its columns.
func (t Target[T]) Describe() string { return t.hash.Describe() }

// Encode makes the record that sets a value's entry.
func (t Target[T]) Encode(v T, r *sink.Record) (err error) {
	if t.err != nil {
		return t.err
	}
	r.Value, err = t.encode(nil, v)
	return err
}

// DeleteEncoder returns the function that makes the record which deletes a value's entry, for engine.UpsertTo.
func (t Target[T]) DeleteEncoder() (func(v T, r *sink.Record) error, error) {
	columns := t.hash.schema("").Key
	return func(v T, r *sink.Record) error {
		row, err := t.encode(nil, v)
		if err != nil {
			return err
		}
		k := newReader(columns)
		if err := k.scan.Scan(row, k.found); err != nil {
			return err
		}
		if len(columns) == 1 {
			if _, err := k.text(); err != nil { // the key is null
				return err
			}
		}
		r.Key, err = k.object()
		return err
	}, t.err
}

// Open returns the sink of one run. It does no I/O.
func (t Target[T]) Open(pipeline, name string, env emitter.Env) (sink.Sink, error) {
	if t.err != nil {
		return nil, t.err
	}
	return t.hash.Open(pipeline, name, env)
}

// Check implements doctor.Checker.
func (t Target[T]) Check(ctx context.Context, env doctor.Env) []doctor.Finding {
	if t.err != nil {
		return []doctor.Finding{doctor.Of("sink "+env.Sink, t.err)}
	}
	return t.hash.Check(ctx, env)
}
