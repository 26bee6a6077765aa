package engine

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/doctor"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/internal/base/probe"
	"github.com/tridentd/tridentd/internal/format/hive"
	"github.com/tridentd/tridentd/internal/plan"
)

// Table holds rows by key for [Lookup]. It is either static ([Static]) or maintained from a stream ([Latest]).
type Table[K comparable, V any] struct{ *tableDef }

// tableDef is a Table of any type. Like flow, it has no methods.
type tableDef struct {
	p     *Pipeline
	name  string
	index int // of a static table

	static bool
	rows   *stateRows  // of a table of latest rows; nil for others
	moving *plan.State // the state of a table that can change; nil if the table is static or invalid
}

// Static declares a table that is read in full when the pipeline starts. It is copied into the store, so that a replay
// sees the content that each batch used. A changed file is a new version, which applies from a recorded txid. Two rows
// with the same key stop the pipeline under every bad-record policy, as does a row on which dec or key fails.
func Static[K comparable, V any](p *Pipeline, name string, src emitter.Source, dec codec.Decoder[V], key func(V) K) Table[K, V] {
	p.addState(name)
	if err := dec.Err(); err != nil {
		p.errorf("static table %s: %w", name, err)
	}
	p.noteCodec("static table "+name, dec)
	src = expectingAllColumns(src, dec)
	framing := emitter.Lines
	if dec.CSV() {
		framing = emitter.CSV
	}
	t := Table[K, V]{&tableDef{p: p, name: name, static: true, index: len(p.statics)}}
	st := &plan.Static{
		Name:   name,
		Fields: fieldsOf(dec),
		Open:   func(env plan.Env) (emitter.Emitter, error) { return src.Open(name, framing, env) },
		Build: func(parts []plan.StaticPart) (any, error) {
			return buildTable(name, parts, dec, key)
		},
	}
	if ch, ok := src.(doctor.Checker); ok {
		st.Check = ch.Check
	}
	p.statics = append(p.statics, st)
	p.describe("static table %s: %s, decode %s", name, src.Describe(), dec.Describe())
	p.tables = append(p.tables, plan.Part{Name: name, Settings: []plan.Setting{{Name: "input", Value: src.Describe()}, {Name: "decode", Value: dec.Describe()}}})
	return t
}

func buildTable[K comparable, V any](name string, parts []plan.StaticPart, dec codec.Decoder[V], key func(V) K) (map[K]*V, error) {
	table := map[K]*V{}
	for _, part := range parts {
		d := dec.New()
		hive.Announce(d, plan.PartitionColumnsOf(&part))
		if err := beginDecoding(d, slices.Clone(part.Chunk.Fields)); err != nil {
			return nil, badRow(name, part.Partition, batch.NoOffset, err)
		}
		for i := range part.Chunk.Records {
			r := &part.Chunk.Records[i]
			v := new(V)
			var k K
			err := decodeCarefully(func() error { return d.Decode(r, v) })
			if err == nil {
				err = catch(func() { k = key(*v) })
			}
			if err != nil {
				return nil, badRow(name, part.Partition, r.Offset, err)
			}
			if _, twice := table[k]; twice {
				return nil, badRow(name, part.Partition, r.Offset, fmt.Errorf("a second row with key %v", k))
			}
			table[k] = v
		}
	}
	return table, nil
}

func badRow(name string, p batch.Partition, offset int64, err error) error {
	return batch.NewError(batch.Permanent, batch.CodeBadRecord, "load table "+name, err,
		cmp.Or(batch.RemedyOf(err), "fix the row and start again")).At(p, offset)
}

// Lookup calls f with each value and the table's row for its key, or nil if there is none. The row is shared and must
// not be modified. A static table is read in place. For any other table the rules of [StateQuery] apply: the lookup
// sees the updates of the current batch.
func Lookup[T any, K comparable, V, R any](s Stream[T], t Table[K, V], key func(T) K, f func(v T, row *V) R) Stream[R] {
	if t.moving != nil && !refusesWindows(t.tableDef, "Lookup") {
		return lookupInState(s, t, key, f)
	}
	out := derive[R](s)
	if !t.static {
		return out // its declaration has failed
	}
	if !s.p.sees(t.p) {
		s.p.errorf("Lookup: the table belongs to another pipeline")
		return out
	}
	s.p.tablesRead = append(s.p.tablesRead, t.name)
	out.trail.table = t.name
	out.n.named(s.p, "lookup", " in "+out.trail.table)
	s.p.watchKey(&out.n.step, probe.Func1(&key))
	s.p.watchLookup(&out.n.step, probe.Func2(&f))
	s.p.report.dependsOnBatches(&out.n.step, "finds the version of the table that was loaded when the batch ran")
	attach(s, func(b *builder) push[T] {
		step := out.n.step
		next := consumersOf(out, b)
		var table map[K]*V
		b.begin = append(b.begin, func(rc *rec) { table, _ = rc.tc.Statics[t.index].(map[K]*V) })
		if check := keyTypeCheck[K, V](t.name); check != nil && !b.careful {
			return func(rc *rec, v T) {
				k := key(v)
				row := table[k]
				if row == nil {
					check(rc.tc, table, k)
				}
				next(rc, f(v, row))
			}
		}
		if !b.careful {
			return func(rc *rec, v T) { next(rc, f(v, table[key(v)])) }
		}
		return func(rc *rec, v T) {
			var r R
			if rc.guard(step, func() { r = f(v, table[key(v)]) }) {
				next(rc, r)
			}
		}
	})
	return out
}
