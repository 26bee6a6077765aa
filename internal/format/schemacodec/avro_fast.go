package schemacodec

import (
	"fmt"
	"math"
	"math/bits"
	"slices"
	"unicode/utf8"

	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/base/vec"
)

// avroFast reads the wanted fields of a record straight into columns and skips the others (ADR 0018). It resolves no
// values: it takes only schemas in which every wanted value means the same to the writer and the reader.
type avroFast struct {
	root *avroPlan
	mem  *vec.Arena
	in   avroInput
}

// avroPlan says how one record or map is read.
type avroPlan struct {
	steps    []avroStep // all fields of the writer's record, or the wanted entries of a map
	defaults []avroStep // wanted fields that only the reader has
	absent   []*node    // wanted fields that the reader lacks
}

// avroStep reads one field or entry.
type avroStep struct {
	name    string
	typ     *avroType
	want    *node       // nil if the field is skipped
	inner   []*avroPlan // for each branch of typ that is a record or a map, if only members are wanted
	encoded []byte      // the value of a default
}

// planAvroFast returns nil if the library must decode the records. The library has found the schemas compatible.
func planAvroFast(writer, reader *avroType, want *node, mem *vec.Arena) *avroFast {
	if writer.kind != avroRecord || reader.kind != avroRecord {
		return nil
	}
	root := planAvroRecord(writer, reader, want)
	if root == nil {
		return nil
	}
	return &avroFast{root: root, mem: mem}
}

func planAvroRecord(w, r *avroType, want *node) *avroPlan {
	p := &avroPlan{steps: make([]avroStep, len(w.fields))}
	for i, f := range w.fields {
		p.steps[i] = avroStep{name: f.name, typ: f.typ}
	}
	for _, m := range want.members {
		i := r.field(m.name)
		if i < 0 {
			p.absent = append(p.absent, m)
			continue
		}
		f := &r.fields[i]
		if k := w.fieldFor(f); k >= 0 {
			// A writer's field that matches by an alias may also match another reader's field by name. The library
			// resolves that case.
			if w.fields[k].name != f.name && r.field(w.fields[k].name) >= 0 || !p.steps[k].plan(f.typ, m) {
				return nil
			}
			continue
		}
		encoded, err := f.def()
		s := avroStep{name: f.name, typ: f.typ, encoded: encoded}
		if err != nil || !s.plan(f.typ, m) {
			return nil
		}
		p.defaults = append(p.defaults, s)
	}
	return p
}

// plan sets up s to read the wanted parts of its value as the reader's type r. It returns false if only the library can
// do that.
func (s *avroStep) plan(r *avroType, want *node) bool {
	if s.want != nil {
		return false
	}
	s.want = want
	if want.col != nil {
		return sameValues(s.typ, r, map[[2]*avroType]bool{})
	}
	for _, w := range s.typ.branches() {
		var inner *avroPlan
		switch as := r.branchFor(w); {
		case as == nil:
			return false
		case w.kind == avroRecord:
			inner = planAvroRecord(w, as, want)
			if inner == nil {
				return false
			}
		case w.kind == avroMap:
			inner = &avroPlan{steps: make([]avroStep, len(want.members))}
			for i, m := range want.members {
				inner.steps[i] = (avroStep{name: m.name, typ: w.of})
				if !inner.steps[i].plan(as.of, m) {
					return false
				}
			}
		}
		s.inner = append(s.inner, inner)
	}
	return true
}

// sameValues reports whether resolving w to r leaves every value as it is.
func sameValues(w, r *avroType, seen map[[2]*avroType]bool) bool {
	pair := [2]*avroType{w, r}
	if w == r || seen[pair] {
		return true
	}
	seen[pair] = true
	if w.kind == avroUnion {
		return !slices.ContainsFunc(w.options, func(o *avroType) bool { return !sameValues(o, r, seen) })
	}
	r = r.branchFor(w)
	switch {
	case r == nil || !sameLogical(w, r):
		return false
	case w.kind != r.kind:
		return w.kind == avroInt && r.kind == avroLong || w.kind == avroFloat
	case w.kind == avroEnum:
		return !slices.ContainsFunc(w.symbols, func(s string) bool { return !slices.Contains(r.symbols, s) })
	case w.kind == avroArray, w.kind == avroMap:
		return sameValues(w.of, r.of, seen)
	}
	return slices.EqualFunc(w.fields, r.fields, func(a, b avroField) bool {
		return a.name == b.name && sameValues(a.typ, b.typ, seen)
	})
}

func (r *avroFast) read(b []byte, i int) error {
	r.in = newAvroInput(b)
	if err := r.record(r.root, i, 0); err != nil {
		return err
	}
	return checkConsumed(r.in.b)
}

func (r *avroFast) record(p *avroPlan, i, depth int) error {
	b, at := r.in.b, 0
	for k := range p.steps {
		s := &p.steps[k]
		if s.want == nil {
			at = endOf(s.typ, b, at, depth+1)
			if at < 0 {
				return fmt.Errorf("field %s: %w", s.name, skipErrors[-at])
			}
			continue
		}
		if end := s.store(b, at, i); end >= 0 {
			at = end
			continue
		}
		r.in.b = b[at:]
		if err := r.field(s, i, depth+1); err != nil {
			return fmt.Errorf("field %s: %w", s.name, err)
		}
		b, at = r.in.b, 0
	}
	rest := b[at:]
	for k := range p.defaults {
		s := &p.defaults[k]
		r.in.b = s.encoded
		if err := r.field(s, i, depth+1); err != nil {
			return fmt.Errorf("the default of field %s: %w", s.name, err)
		}
	}
	r.in.b = rest
	for _, m := range p.absent {
		m.setNull(i)
	}
	return nil
}

// store is a shortcut for the most common fields: a valid long, string or timestamp that goes into a column of its own
// type. It returns the end of the value at p, or a negative number if avroFast.field must read it.
func (s *avroStep) store(b []byte, p, i int) int {
	t, c := s.typ, s.want.col
	if c == nil || len(s.want.members) > 0 {
		return -1
	}
	n, p := longAt(b, p)
	if t.kind == avroUnion && p >= 0 && uint64(n) < uint64(len(t.options)) {
		t = t.options[n]
		n, p = longAt(b, p)
	}
	switch kind := c.Type.Kind; {
	case p < 0:
		return -1
	case kind == vec.Int && t.logical == plainType && (t.kind == avroLong || t.kind == avroInt && n == int64(int32(n))):
		c.Int[i] = n
	case kind == vec.Time && t.kind == avroLong && t.isTime():
		hi, lo := bits.Mul64(uint64(n), uint64(t.unit))
		if hi != 0 || lo >= math.MaxInt64 {
			return -1
		}
		c.SetInstant(i, value.Instant{Nanos: int64(lo)})
	case kind == vec.String && t.kind == avroString:
		end := advance(b, p, n)
		if end < 0 || !utf8.Valid(b[p:end]) {
			return -1
		}
		c.Str[i], p = b[p:end:end], end
	default:
		return -1
	}
	if c.HasNulls() {
		c.Null[i] = false
	}
	return p
}

func (r *avroFast) field(s *avroStep, i, depth int) (err error) {
	t, branch := s.typ, 0
	if t.kind == avroUnion {
		if branch, err = r.in.index(t); err != nil {
			return err
		}
		t = t.options[branch]
	}
	switch {
	case s.inner == nil || s.inner[branch] == nil:
		r.in.infinities = s.want.convertsAny
		v, err := r.in.value(t, r.mem, depth)
		if err != nil {
			return err
		}
		return s.want.fill(v, i)
	case t.kind == avroRecord:
		return r.record(s.inner[branch], i, depth)
	}
	s.want.setNull(i)
	return r.entries(s.inner[branch], t, i, depth)
}

// entries reads the wanted entries of a map. If a key occurs twice, the later entry wins.
func (r *avroFast) entries(p *avroPlan, t *avroType, i, depth int) error {
	return r.in.each(t, func(key []byte) error {
		for k := range p.steps {
			if s := &p.steps[k]; s.name == string(key) {
				if err := r.field(s, i, depth+1); err != nil {
					return fmt.Errorf("field %s: %w", s.name, err)
				}
				return nil
			}
		}
		return r.in.skip(t.of, depth+1)
	})
}
