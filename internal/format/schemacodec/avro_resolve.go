package schemacodec

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math/big"
	"reflect"
	"slices"
	"strings"

	"github.com/twmb/avro"
)

// AvroResolution decodes records that one schema has written as records of another, by the schema resolution of the
// Avro specification. It is the one decoder of both front ends, and safe for concurrent use.
type AvroResolution struct {
	resolved *avro.Schema
	adapter  *avroAdapter // nil if the library reads the records as they are
	use      *avroUse
}

// ResolveAvro returns the resolution for Go values, with the library's types for logical types.
func ResolveAvro(writer, reader *AvroSchema) (*AvroResolution, error) {
	return resolveAvro(writer, reader, reader.parsed, wholeUse)
}

// ResolveAvroInto is like ResolveAvro for values of type t only. Fields that t lacks are not converted.
func ResolveAvroInto(writer, reader *AvroSchema, t reflect.Type) (*AvroResolution, error) {
	return resolveAvro(writer, reader, reader.parsed, goUses{}.of(t))
}

// resolveAvro resolves to target, which is one of the reader's parsed schemas. The parts that the argument use does not
// include decode to arbitrary values of their types.
func resolveAvro(writer, reader *AvroSchema, target *avro.Schema, use *avroUse) (_ *AvroResolution, err error) {
	r := &AvroResolution{resolved: target, use: use}
	if writer == reader {
		return r, nil
	}
	from := writer.parsed
	if r.adapter, err = adaptAvro(writer.root, reader.root); err != nil {
		return nil, err
	}
	if r.adapter != nil {
		node := r.adapter.node(writer.root, map[*avroType]bool{})
		if from, err = node.Schema(laxNames); err != nil {
			return nil, err
		}
	}
	if r.resolved, err = avro.Resolve(from, target); err != nil {
		return nil, err
	}
	return r, nil
}

// Decode decodes one whole record into the value that into points to.
func (r *AvroResolution) Decode(b []byte, into any, opts ...avro.Opt) error {
	if a := r.adapter; a != nil {
		in := newAvroInput(b)
		adapted, err := a.rewrite(make([]byte, 0, len(b)), &in, a.root, r.use, 0)
		if err != nil {
			return err
		}
		b = append(adapted, in.b...)
	}
	rest, err := r.resolved.Decode(b, into, opts...)
	if err != nil {
		return err
	}
	return checkConsumed(rest)
}

func checkConsumed(rest []byte) error {
	if len(rest) > 0 {
		return fmt.Errorf("%d bytes follow the record: it was written with another schema", len(rest))
	}
	return nil
}

// avroAdapter covers two cases in which the library's resolution is not enough:
//
//   - The library refuses a writer schema if any union branch or enum symbol is unreadable. The specification refuses
//     only the records that use it. The adapter removes those from the schema and renumbers the others in each record.
//   - The library ignores units, so that milliseconds read as microseconds land in 1970, and it refuses decimals of
//     another precision or scale. The adapter converts such numbers to the reader's type, exactly or not at all.
//
// A value that the pipeline does not use never rejects a record for either reason.
type avroAdapter struct {
	root    *avroType
	visited map[[2]*avroType]bool   // whether a writer type can be read as a reader type
	removed map[*avroType][]int     // the unreadable branches of a union, or symbols of an enum
	readAs  map[*avroType]*avroType // the reader's type of a decimal or a time
	names   map[*avroField][]string // the reader's names of a writer's field
	needed  bool
	err     error
}

// adaptAvro returns nil if the schemas need no adapter, or if they do not match at all, which the library reports.
func adaptAvro(writer, reader *avroType) (*avroAdapter, error) {
	a := &avroAdapter{
		root: writer, visited: map[[2]*avroType]bool{}, removed: map[*avroType][]int{}, readAs: map[*avroType]*avroType{},
		names: map[*avroField][]string{},
	}
	if !a.visit(writer, reader) || !a.needed {
		return nil, nil
	}
	return a, a.err
}

// visit reports whether at least some values of w can be read as r.
func (a *avroAdapter) visit(w, r *avroType) bool {
	pair := [2]*avroType{w, r}
	readable, ok := a.visited[pair]
	if !ok {
		a.visited[pair] = true // for recursive types
		readable = a.match(w, r)
		a.visited[pair] = readable
	}
	return readable
}

func (a *avroAdapter) match(w, r *avroType) bool {
	if w.kind == avroUnion {
		return a.keep(w, len(w.options), func(i int) bool { return a.visit(w.options[i], r) })
	}
	r = r.branchFor(w)
	if r == nil {
		return false
	}
	switch w.kind {
	case avroRecord:
		for i := range r.fields {
			f := &r.fields[i]
			a.noteName(w, f)
			if k := w.fieldFor(f); k < 0 && f.def == nil || k >= 0 && !a.visit(w.fields[k].typ, f.typ) {
				return false
			}
		}
	case avroEnum:
		return a.keep(w, len(w.symbols), func(i int) bool { return r.hasDef || slices.Contains(r.symbols, w.symbols[i]) })
	case avroArray, avroMap:
		return a.visit(w.of, r.of)
	default:
		a.convert(w, r)
	}
	return true
}

// noteName adds the name of the reader's field f to each field of w that it may be read from.
func (a *avroAdapter) noteName(w *avroType, f *avroField) {
	for k := range w.fields {
		from := &w.fields[k]
		if (from.name == f.name || slices.Contains(f.aliases, from.name)) && !slices.Contains(a.names[from], f.name) {
			a.names[from] = append(a.names[from], f.name)
		}
	}
}

// keep marks the unreadable branches or symbols of w as removed. w has n of them in all. It returns false if none is
// readable.
func (a *avroAdapter) keep(w *avroType, n int, readable func(int) bool) bool {
	var lost []int
	for i := range n {
		if !readable(i) {
			lost = append(lost, i)
		}
	}
	if len(lost) > 0 && len(lost) < n {
		lost = slices.Concat(a.removed[w], lost)
		slices.Sort(lost)
		a.removed[w], a.needed = slices.Compact(lost), true
		return true
	}
	return len(lost) == 0
}

// convert notes the reader's type of a number that both schemas give a unit or a scale.
func (a *avroAdapter) convert(w, r *avroType) {
	if (w.unit == 0 || r.unit == 0) && (w.logical != logicalDecimal || r.logical != logicalDecimal) {
		return
	}
	switch other := a.readAs[w]; {
	case w.isTime() != r.isTime():
		a.err, a.needed = errors.New("a time of day and a timestamp cannot be read as each other"), true
	case other != nil && !sameLogical(other, r):
		a.err = fmt.Errorf("one field of type %s is read as both %s and %s", w.text(), other.text(), r.text())
	}
	a.readAs[w] = r
	a.needed = a.needed || !sameLogical(w, r)
}

func sameLogical(a, b *avroType) bool {
	return a.logical == b.logical && a.unit == b.unit && a.scale == b.scale && a.digits == b.digits
}

// fieldFor returns the index of the field of the writer's record t that a reader's field is read from, or -1.
func (t *avroType) fieldFor(f *avroField) int {
	i := t.field(f.name)
	for k := 0; i < 0 && k < len(f.aliases); k++ {
		i = t.field(f.aliases[k])
	}
	return i
}

// branchFor returns the branch of the reader's type t that values of w are read as, or nil. w is not a union. As in
// the library, a full name wins over an unqualified name, and that over a promotion.
func (t *avroType) branchFor(w *avroType) *avroType {
	short := func(name string) string { return name[strings.LastIndexByte(name, '.')+1:] }
	alike := func(r *avroType) bool { return r.kind == w.kind && (r.kind != avroFixed || r.size == w.size) }
	for _, matches := range []func(r *avroType) bool{
		func(r *avroType) bool {
			space := strings.TrimSuffix(r.name, short(r.name))
			alias := slices.ContainsFunc(r.aliases, func(a string) bool { return a == w.name || space+a == w.name })
			return alike(r) && (r.name == w.name || alias)
		},
		func(r *avroType) bool {
			return alike(r) && (short(r.name) == short(w.name) || slices.Contains(r.aliases, short(w.name)))
		},
		func(r *avroType) bool {
			numbers := avroInt <= w.kind && w.kind < r.kind && r.kind <= avroDouble
			return numbers || w.kind == avroBytes && r.kind == avroString || w.kind == avroString && r.kind == avroBytes
		},
	} {
		if i := slices.IndexFunc(t.branches(), matches); i >= 0 {
			return t.branches()[i]
		}
	}
	return nil
}

// node returns the schema of rewritten values of t. It has no logical types, so those of the reader apply.
func (a *avroAdapter) node(t *avroType, defined map[*avroType]bool) avro.SchemaNode {
	if defined[t] {
		return avro.SchemaNode{Type: t.name}
	}
	n := avro.SchemaNode{Type: avroKindNames[t.kind], Size: t.size}
	if t.named() {
		n.Name, defined[t] = t.name, true
	}
	if r := a.readAs[t]; r != nil {
		n.Type = avroKindNames[r.kind]
	}
	for i, s := range t.symbols {
		if !slices.Contains(a.removed[t], i) {
			n.Symbols = append(n.Symbols, s)
		}
	}
	for _, o := range a.keptOptions(t) {
		n.Branches = append(n.Branches, a.node(o, defined))
	}
	for _, f := range t.fields {
		n.Fields = append(n.Fields, avro.SchemaField{Name: f.name, Type: a.node(f.typ, defined)})
	}
	switch t.kind {
	case avroArray:
		n.Items = new(a.node(t.of, defined))
	case avroMap:
		n.Values = new(a.node(t.of, defined))
	default:
	}
	return n
}

// rewrite copies one value of type t from in to dst, adapted to the schema that node returns.
func (a *avroAdapter) rewrite(dst []byte, in *avroInput, t *avroType, use *avroUse, depth int) (_ []byte, err error) {
	if depth > maxDepth {
		return nil, errDeep
	}
	switch t.kind {
	case avroRecord:
		for k := range t.fields {
			f := &t.fields[k]
			if dst, err = a.rewrite(dst, in, f.typ, use.field(a.names[f]), depth+1); err != nil {
				return nil, fmt.Errorf("field %s: %w", f.name, err)
			}
		}
		return dst, nil
	case avroUnion, avroEnum:
		return a.renumber(dst, in, t, use, depth)
	case avroArray, avroMap:
		return a.rewriteBlocks(dst, in, t, use, depth)
	default:
	}
	if r := a.readAs[t]; use != nil && r != nil && !sameLogical(t, r) {
		return rescale(dst, in, t, r)
	}
	start := in.b
	if err := in.skip(t, depth); err != nil {
		return nil, err
	}
	return append(dst, start[:len(start)-len(in.b)]...), nil
}

// renumber rewrites a value of a union or an enum.
func (a *avroAdapter) renumber(dst []byte, in *avroInput, t *avroType, use *avroUse, depth int) ([]byte, error) {
	i, err := in.index(t)
	if err != nil {
		return nil, err
	}
	below, removed := slices.BinarySearch(a.removed[t], i)
	if removed && use == nil {
		if t.kind == avroUnion {
			if err := in.skip(t.options[i], depth+1); err != nil {
				return nil, err
			}
		}
		return a.appendFiller(dst, t, depth)
	}
	dst = binary.AppendVarint(dst, int64(i-below))
	switch {
	case removed && t.kind == avroEnum:
		return nil, fmt.Errorf("the pipeline's schema has no symbol %s in %s, and no default", t.symbols[i], t)
	case removed:
		return nil, fmt.Errorf("the pipeline's schema cannot read the union branch %s", t.options[i].text())
	case t.kind == avroEnum:
		return dst, nil
	}
	return a.rewrite(dst, in, t.options[i], use, depth+1)
}

// appendFiller appends a value of the schema that node returns for t, in place of an unused and unreadable one.
func (a *avroAdapter) appendFiller(dst []byte, t *avroType, depth int) (_ []byte, err error) {
	if depth > maxDepth {
		return nil, errDeep
	}
	size := 1 // false, zero, the first symbol and an empty value are all one zero byte
	switch t.kind {
	case avroRecord:
		for _, f := range t.fields {
			if dst, err = a.appendFiller(dst, f.typ, depth+1); err != nil {
				return nil, err
			}
		}
		return dst, nil
	case avroUnion:
		kept := a.keptOptions(t)
		if len(kept) == 0 {
			return nil, errors.New("a union has no branch")
		}
		i := max(0, slices.IndexFunc(kept, func(o *avroType) bool { return o.kind != avroRecord })) // ends a recursion
		return a.appendFiller(binary.AppendVarint(dst, int64(i)), kept[i], depth+1)
	case avroNull:
		size = 0
	case avroFloat:
		size = 4
	case avroDouble:
		size = 8
	case avroFixed:
		size = t.size
	default:
	}
	return append(dst, make([]byte, size)...), nil
}

// keptOptions returns the readable branches of a union.
func (a *avroAdapter) keptOptions(t *avroType) []*avroType {
	var kept []*avroType
	for i, o := range t.options {
		if !slices.Contains(a.removed[t], i) {
			kept = append(kept, o)
		}
	}
	return kept
}

func (a *avroAdapter) rewriteBlocks(dst []byte, in *avroInput, t *avroType, use *avroUse, depth int) ([]byte, error) {
	for {
		n, _, err := in.block(t)
		dst = binary.AppendVarint(dst, n)
		if err != nil || n == 0 {
			return dst, err
		}
		for range n {
			inner := use.elements()
			if t.kind == avroMap {
				key, err := in.bytes()
				if err != nil {
					return nil, err
				}
				dst, inner = appendAvroBytes(dst, key), use.member(string(key))
			}
			if dst, err = a.rewrite(dst, in, t.of, inner, depth+1); err != nil {
				return nil, err
			}
		}
	}
}

// rescale rewrites a decimal or a time of type w in the scale or unit of r.
func rescale(dst []byte, in *avroInput, w, r *avroType) ([]byte, error) {
	if w.logical == logicalDecimal {
		v, err := in.scalar(w, nil)
		if err != nil {
			return nil, err
		}
		return appendAvroDecimal(dst, r, v)
	}
	n, err := in.long()
	if err != nil {
		return nil, err
	}
	nanos := new(big.Int).Mul(big.NewInt(n), big.NewInt(int64(w.unit)))
	scaled, rest := nanos.QuoRem(nanos, big.NewInt(int64(r.unit)), new(big.Int))
	if rest.Sign() != 0 || !scaled.IsInt64() {
		return nil, fmt.Errorf("%d times %s cannot be read exactly in the pipeline's unit of %s", n, w.unit, r.unit)
	}
	return binary.AppendVarint(dst, scaled.Int64()), nil
}
