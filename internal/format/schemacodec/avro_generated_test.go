package schemacodec

import (
	"encoding/binary"
	"encoding/json"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/avro"

	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/base/vec"
)

type jsonObject = map[string]any

// avroGen generates schemas as JSON trees, compatible changes of them, and records.
type avroGen struct {
	*rand.Rand
	names int
}

func pick[T any](r *rand.Rand, all ...T) T { return all[r.IntN(len(all))] }

func (g *avroGen) name() string {
	g.names++
	return fmt.Sprint("n", g.names)
}

func (g *avroGen) record(depth int) jsonObject {
	var fields []any
	for range 1 + g.IntN(5) {
		fields = append(fields, jsonObject{"name": g.name(), "type": g.field(depth)})
	}
	return jsonObject{"type": "record", "name": g.name(), "fields": fields}
}

func (g *avroGen) field(depth int) any {
	switch t := g.plain(depth); g.IntN(8) {
	case 0, 1:
		return []any{"null", t}
	case 2:
		return []any{t, "null"}
	case 3:
		return []any{g.record(depth + 2), t, "null"}
	default:
		return t
	}
}

func (g *avroGen) plain(depth int) jsonObject {
	switch n := g.IntN(10); {
	case depth < 3 && n == 0:
		return jsonObject{"type": "array", "items": g.field(depth + 1)}
	case depth < 3 && n == 1:
		return jsonObject{"type": "map", "values": g.field(depth + 1)}
	case depth < 3 && n == 2:
		return g.record(depth + 1)
	case n < 7:
		return jsonObject{"type": pick(g.Rand, "boolean", "int", "long", "float", "double", "string", "bytes")}
	}
	return pick(g.Rand,
		jsonObject{"type": "enum", "name": g.name(), "symbols": []any{"A", "B", "C"}},
		jsonObject{"type": "fixed", "name": g.name(), "size": 3},
		jsonObject{"type": "fixed", "name": g.name(), "size": 16, "logicalType": "uuid"},
		jsonObject{"type": "fixed", "name": g.name(), "size": 9, "logicalType": "decimal", "precision": 21, "scale": 4},
		jsonObject{"type": "bytes", "logicalType": "decimal", "precision": 30, "scale": 2},
		jsonObject{"type": "int", "logicalType": pick(g.Rand, "date", "time-millis")},
		jsonObject{"type": "long", "logicalType": pick(g.Rand, "timestamp-millis", "local-timestamp-micros", "timestamp-nanos")})
}

// evolve returns a schema that can read every record of t.
func (g *avroGen) evolve(t any) any {
	if union, ok := t.([]any); ok {
		var all []any
		for _, i := range g.Perm(len(union)) {
			all = append(all, g.evolve(union[i]))
		}
		return all
	}
	old, ok := t.(jsonObject)
	if !ok {
		return t
	}
	n := maps.Clone(old)
	switch change := g.IntN(6) == 0; n["type"] {
	case "record":
		n["fields"] = g.evolveFields(n["fields"].([]any))
	case "array":
		n["items"] = g.evolve(n["items"])
	case "map":
		n["values"] = g.evolve(n["values"])
	case "enum":
		n["symbols"] = []any{"C", "X", "A", "B"}
		if change {
			n["symbols"], n["default"] = []any{"X", "A"}, "X"
		}
	case "int", "float", "string":
		if change && n["logicalType"] == nil {
			n["type"] = jsonObject{"int": pick(g.Rand, "long", "double"), "float": "double", "string": "bytes"}[n["type"].(string)]
		}
	}
	return n
}

func (g *avroGen) evolveFields(old []any) []any {
	fields := []any{}
	for _, f := range old {
		f := maps.Clone(f.(jsonObject))
		f["type"] = g.evolve(f["type"])
		switch _, union := f["type"].([]any); g.IntN(10) {
		case 0:
			continue
		case 1:
			f["name"], f["aliases"] = g.name(), []any{f["name"]}
		case 2:
			if !union {
				f["type"] = []any{"null", f["type"]}
			}
		}
		fields = append(fields, f)
	}
	if g.IntN(3) == 0 {
		inner := jsonObject{"type": "record", "name": g.name(), "fields": []any{
			jsonObject{"name": "a", "type": "int", "default": 1}, jsonObject{"name": "b", "type": []any{"string", "null"}},
		}}
		added := pick(g.Rand,
			jsonObject{"type": []any{"int", "long"}, "default": 1 << 40},
			jsonObject{"type": jsonObject{"type": "map", "values": "bytes"}, "default": jsonObject{"a": "\u00ff", "bb": ""}},
			jsonObject{"type": inner, "default": jsonObject{"b": "x"}})
		added["name"] = g.name()
		fields = slices.Insert(fields, g.IntN(len(fields)+1), any(added))
	}
	return fields
}

// append appends a random value of type t.
func (g *avroGen) append(b []byte, t *avroType) []byte {
	random := func(n int) []byte {
		b := make([]byte, n)
		for i := range b {
			b[i] = byte(g.Uint32())
		}
		return b
	}
	switch t.kind {
	case avroBool:
		return append(b, byte(g.IntN(2)))
	case avroInt:
		return binary.AppendVarint(b, g.Int64N(1e6)-5e5)
	case avroLong:
		return binary.AppendVarint(b, g.Int64N(1e14)-5e13)
	case avroFloat:
		return binary.LittleEndian.AppendUint32(b, math.Float32bits(g.Float32()))
	case avroDouble:
		return binary.LittleEndian.AppendUint64(b, math.Float64bits(g.NormFloat64()))
	case avroString:
		return appendAvroBytes(b, []byte(pick(g.Rand, "", "a", "grün")))
	case avroBytes:
		return appendAvroBytes(b, random(1+g.IntN(11)))
	case avroFixed:
		return append(append(b, pick[byte](g.Rand, 0, 0xff)), random(t.size-1)...)
	case avroEnum:
		return binary.AppendVarint(b, g.Int64N(int64(len(t.symbols))))
	case avroUnion:
		i := g.IntN(len(t.options))
		return g.append(binary.AppendVarint(b, int64(i)), t.options[i])
	case avroRecord:
		for _, f := range t.fields {
			b = g.append(b, f.typ)
		}
	case avroArray, avroMap:
		for range g.IntN(3) {
			var block []byte
			n := 1 + g.Int64N(2)
			for range n {
				if t.kind == avroMap {
					block = appendAvroBytes(block, []byte(pick(g.Rand, "a", "bb", "c")))
				}
				block = g.append(block, t.of)
			}
			if g.IntN(2) == 0 {
				b = append(binary.AppendVarint(b, n), block...)
			} else {
				b = appendAvroBytes(binary.AppendVarint(b, -n), block)
			}
		}
		return append(b, 0)
	default:
	}
	return b
}

// paths returns some of the paths below t, and a few that it lacks.
func (g *avroGen) paths(t *avroType, prefix string) (all []string) {
	for _, o := range t.branches() {
		members := map[string]*avroType{}
		if o.kind == avroMap {
			members["a"], members["bb"] = o.of, o.of
		}
		for _, f := range o.fields {
			members[f.name] = f.typ
		}
		for _, name := range slices.Sorted(maps.Keys(members)) {
			if g.IntN(4) == 0 {
				all = append(all, prefix+name)
			}
			if g.IntN(2) == 0 {
				all = append(all, g.paths(members[name], prefix+name+".")...)
			}
		}
		if o.kind == avroRecord && g.IntN(5) == 0 {
			all = append(all, prefix+"absent")
		}
	}
	slices.Sort(all)
	return slices.Compact(all)
}

func avroOfTree(t testing.TB, tree any) *AvroSchema {
	t.Helper()
	text, err := json.Marshal(tree)
	if err != nil {
		t.Fatal(err)
	}
	return mustAvro(t, string(text))
}

// outcome reads a record and returns its columns with their kinds, or "error".
func outcome(r reader, b []byte, ts []Target) string {
	if r.Read(b, 0) != nil {
		return "error"
	}
	var all []string
	for _, tg := range ts {
		v := tg.Col.Value(0)
		all = append(all, fmt.Sprintf("%s=%s %x", tg.Name, value.AppendJSON(nil, v), value.AppendBinary(nil, v)))
	}
	return strings.Join(all, "\n")
}

func generatedCases() uint64 {
	if testing.Short() {
		return 60
	}
	return 500
}

func TestAvroFastPathAgreesWithTheLibrary(t *testing.T) {
	var fast, read int
	for seed := range generatedCases() {
		g := &avroGen{Rand: rand.New(rand.NewPCG(seed, 1))}
		tree := g.record(0)
		writer, reader := avroOfTree(t, tree), avroOfTree(t, g.evolve(tree))
		if seed%3 == 0 {
			reader = writer
		}
		ts := columns(g.paths(reader.root, "")...)
		for _, f := range reader.Fields() { // as a pipeline with a schema file has them
			if i := slices.IndexFunc(ts, func(tg Target) bool { return tg.Name == f.Name }); i >= 0 && seed%2 == 0 {
				ts[i].Col.Reset(f.Type, 1)
			}
		}
		r, err := NewAvroReader(writer, reader, ts, new(vec.Arena), noText)
		if err != nil {
			t.Fatalf("seed %d: %v\n%s\n%s", seed, err, writer, reader)
		}
		library := *r
		library.fast = nil
		if r.fast != nil {
			fast++
		}
		for range 8 {
			b := g.append(nil, writer.root)
			got, want := outcome(r, b, ts), outcome(&library, b, ts)
			if got != want {
				t.Fatalf("seed %d: record %x\n%s\n%s\nfast path:\n%s\nlibrary:\n%s", seed, b, writer, reader, got, want)
			}
			if got != "error" {
				read++
			}
		}
	}
	if n := int(generatedCases()); fast < n/2 || fast == n || read < 6*n {
		t.Errorf("of %d schemas, %d took the fast path, and %d records were read", n, fast, read)
	}
}

func TestTheLibraryReadsWhatTheAvroWriterWrites(t *testing.T) {
	for seed := range generatedCases() {
		g := &avroGen{Rand: rand.New(rand.NewPCG(seed, 2))}
		s := avroOfTree(t, g.record(0))
		var names []string
		for _, f := range s.root.fields {
			names = append(names, f.name)
		}
		b := g.append(nil, s.root)
		written := mustWrite(t, avroWriter(t, s, rowOf(t, avroReader(t, s), b, names...)))
		var got, want any
		for _, c := range []struct {
			b    []byte
			into *any
		}{{written, &got}, {b, &want}} {
			if rest, err := s.parsed.Decode(c.b, c.into, avro.SkipUnknown()); err != nil || len(rest) > 0 {
				t.Fatalf("seed %d: %x: %v", seed, c.b, err)
			}
		}
		if !reflect.DeepEqual(got, want) {
			t.Fatalf("seed %d: %s\nwritten as %v\nread from  %v", seed, s, got, want)
		}
	}
}
