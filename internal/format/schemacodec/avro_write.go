package schemacodec

import (
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"math"
	"math/big"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/base/vec"
)

// AvroWriter writes rows as records of one schema. It is for one goroutine.
type AvroWriter struct {
	root avroOut
	cols []*vec.Column
}

// NewAvroWriter returns a writer for rows whose fields are stored in cols. Without cols it only checks that such rows
// can be written, and joins all errors. A schema field that the rows lack gets its default, or null if it is nullable.
func NewAvroWriter(s *AvroSchema, fields []Field, cols []*vec.Column) (*AvroWriter, error) {
	o, err := origins(fields)
	if err != nil {
		return nil, err
	}
	if !slices.ContainsFunc(s.root.branches(), (*avroType).hasMembers) {
		if len(fields) != 1 || fields[0].Name != wholeValue {
			return nil, fmt.Errorf("the schema is %s, so the rows must have one field, named %s", s.root.text(), wholeValue)
		}
		o = o.members[0]
	}
	var m misfits
	root := planAvroValue(&m, s.root, o, o.name)
	if err := m.err(); err != nil {
		return nil, err
	}
	return &AvroWriter{root: root, cols: cols}, nil
}

// avroOut says how one field of a record, or an entry of a map, is written.
type avroOut struct {
	path   string
	key    []byte // for an entry of a map: its name, encoded as an Avro string
	typ    *avroType
	from   *origin // nil if every row gets the bytes in always
	always []byte
	null   int // the index of the union's null branch, or -1
	// These are set for a record or a map whose members come from separate columns.
	option int // its index among the branches of typ, or -1 if typ is not a union
	isMap  bool
	inner  []avroOut
}

func planAvroOut(m *misfits, record *avroType, from *origin, prefix string) []avroOut {
	outs := make([]avroOut, 0, len(record.fields))
	known := make([]string, 0, len(record.fields))
	for i := range record.fields {
		f := &record.fields[i]
		known = append(known, f.name)
		if o := from.take(f.name); o != nil {
			outs = append(outs, planAvroValue(m, f.typ, o, prefix+f.name))
			continue
		}
		out := avroOut{path: prefix + f.name, typ: f.typ}
		var err error
		switch {
		case f.def != nil:
			if out.always, err = f.def(); err != nil {
				m.add(out.path, "its default can't be written: %w", err)
			}
		default:
			if out.always, err = appendAvro(nil, f.typ, value.NullValue()); err != nil {
				m.add(out.path, "the rows don't have it, and %s has no default for it", record)
			}
		}
		outs = append(outs, out)
	}
	m.unplaced(from, prefix, record.String(), known)
	return outs
}

func planAvroValue(m *misfits, t *avroType, o *origin, path string) avroOut {
	out := avroOut{path: path, typ: t, from: o, null: t.nullOption(), option: -1}
	if o.at >= 0 {
		switch {
		case o.typ.Kind == vec.Null && out.null < 0 && t.kind != avroNull, !t.takes(o.typ):
			m.errs = append(m.errs, fmt.Errorf("field %s: %w", path, mismatch(typeText(o.typ), t.text())))
		}
		return out
	}
	prefix := path + "."
	if path == "" {
		prefix = ""
	}
	var first *misfits
	for k, opt := range t.branches() {
		var of misfits
		var inner []avroOut
		switch opt.kind {
		case avroRecord:
			inner = planAvroOut(&of, opt, o, prefix)
		case avroMap:
			for _, e := range o.members {
				entry := planAvroValue(&of, opt.of, e, prefix+e.name)
				entry.key = appendAvroBytes(nil, []byte(e.name))
				inner = append(inner, entry)
			}
		default:
			continue
		}
		if len(of.errs) > 0 {
			if first == nil {
				first = &of
			}
			continue
		}
		out.inner, out.isMap = inner, opt.kind == avroMap
		if t.kind == avroUnion {
			out.option = k
		}
		return out
	}
	if first == nil {
		m.add(path, "expected %s, but the rows have fields of it", t.text())
		return out
	}
	m.errs = append(m.errs, first.errs...)
	return out
}

// nullOption returns the index of a union's null branch, or -1 if there is none.
func (t *avroType) nullOption() int {
	return slices.IndexFunc(t.options, func(o *avroType) bool { return o.kind == avroNull })
}

// text describes the type for an error message.
func (t *avroType) text() string {
	switch {
	case t.kind == avroUnion:
		var all []string
		for _, o := range t.options {
			all = append(all, o.text())
		}
		return strings.Join(all, " or ")
	case t.logical == logicalDecimal:
		return fmt.Sprintf("decimal(%d, %d)", t.digits, t.scale)
	case t.logical != plainType:
		return logicalNames[t.logical]
	case t.kind == avroArray:
		return "an array of " + t.of.text()
	}
	return t.String()
}

var logicalNames = map[avroLogical]string{
	logicalDate: "date", logicalMillis: "timestamp-millis", logicalMicros: "timestamp-micros", logicalNanos: "timestamp-nanos", logicalUUID: "uuid",
}

// fits returns whether t holds values of kind k directly, after a conversion, or not at all. t must not be a union.
func (t *avroType) fits(k vec.Kind) fit {
	own, also := vec.Null, []vec.Kind(nil)
	switch t.logical {
	case logicalDecimal:
		own, also = vec.Decimal, []vec.Kind{vec.Int}
	case logicalUUID:
		own = vec.String
	case logicalDate, logicalMillis, logicalMicros, logicalNanos:
		own = vec.Time
	default:
		switch t.kind {
		case avroBool:
			own = vec.Bool
		case avroInt, avroLong:
			own = vec.Int
		case avroFloat, avroDouble:
			own, also = vec.Float, []vec.Kind{vec.Int}
		case avroBytes, avroFixed:
			own = vec.Bytes
		case avroString:
			own, also = vec.String, []vec.Kind{vec.Decimal, vec.Time}
		case avroEnum:
			own = vec.String
		case avroArray:
			own = vec.List
		case avroRecord, avroMap:
			own = vec.Object
		default:
		}
	}
	switch {
	case k == own:
		return fitsDirectly
	case slices.Contains(also, k):
		return converted
	}
	return doesNotFit
}

// takes reports whether a column of type c can be written as t. Individual values may still fail to fit.
func (t *avroType) takes(c vec.Type) bool {
	if t.kind == avroUnion {
		return slices.ContainsFunc(t.options, func(o *avroType) bool { return o.takes(c) })
	}
	switch c.Kind {
	case vec.Null, vec.Any:
		return true
	case vec.List:
		return t.kind == avroArray && t.of.takes(vec.Type{Kind: c.Elem})
	default:
		return t.fits(c.Kind) != doesNotFit
	}
}

// Write appends row i as a record.
func (w *AvroWriter) Write(dst []byte, i int) ([]byte, error) { return w.field(dst, &w.root, i) }

func (w *AvroWriter) fields(dst []byte, outs []avroOut, i int) (_ []byte, err error) {
	for k := range outs {
		o := &outs[k]
		if o.from == nil {
			dst = append(dst, o.always...)
			continue
		}
		if dst, err = w.field(dst, o, i); err != nil {
			return dst, err
		}
	}
	return dst, nil
}

func (w *AvroWriter) field(dst []byte, o *avroOut, i int) (_ []byte, err error) {
	if o.from.at >= 0 {
		v := value.NullValue()
		if c := w.cols[o.from.at]; !c.IsNull(i) {
			v = c.Value(i)
		}
		if dst, err = appendAvro(dst, o.typ, v); err != nil {
			return dst, fmt.Errorf("field %s: %w", o.path, err)
		}
		return dst, nil
	}
	if o.null >= 0 && o.from.null(w.cols, i) {
		return binary.AppendVarint(dst, int64(o.null)), nil
	}
	if o.option >= 0 {
		dst = binary.AppendVarint(dst, int64(o.option))
	}
	if !o.isMap {
		return w.fields(dst, o.inner, i)
	}
	var n int64
	for k := range o.inner {
		if !o.inner[k].from.null(w.cols, i) {
			n++
		}
	}
	if n > 0 {
		dst = binary.AppendVarint(dst, n)
		for k := range o.inner {
			if e := &o.inner[k]; !e.from.null(w.cols, i) {
				if dst, err = w.field(append(dst, e.key...), e, i); err != nil {
					return dst, err
				}
			}
		}
	}
	return append(dst, 0), nil
}

// appendAvro appends a value as one of type t.
func appendAvro(dst []byte, t *avroType, v value.Value) ([]byte, error) {
	if t.kind == avroUnion {
		return appendAvroOption(dst, t, v)
	}
	if t.kind == avroNull && v.IsNull() {
		return dst, nil
	}
	kind := vec.KindOf(v)
	if v.IsNull() || t.fits(kind) == doesNotFit {
		return dst, mismatch(article(v), t.text())
	}
	switch t.logical {
	case logicalDecimal:
		return appendAvroDecimal(dst, t, v)
	case logicalDate, logicalMillis, logicalMicros, logicalNanos:
		return appendAvroTime(dst, t, v)
	case logicalUUID:
		return appendUUID(dst, v.Str())
	default:
	}
	switch t.kind {
	case avroBool:
		if v.Bool() {
			return append(dst, 1), nil
		}
		return append(dst, 0), nil
	case avroInt, avroLong:
		n := v.Int()
		if t.kind == avroInt && (n < math.MinInt32 || n > math.MaxInt32) {
			return dst, fmt.Errorf("%d is beyond the range of Avro's int", n)
		}
		return binary.AppendVarint(dst, n), nil
	case avroFloat:
		f, err := float32Of(v)
		return binary.LittleEndian.AppendUint32(dst, math.Float32bits(f)), err
	case avroDouble:
		f, err := floatOf(v)
		return binary.LittleEndian.AppendUint64(dst, math.Float64bits(f)), err
	case avroString:
		return appendAvroString(dst, v)
	case avroBytes:
		return appendAvroBytes(dst, v.Bytes()), nil
	case avroFixed:
		if len(v.Bytes()) != t.size {
			return dst, fmt.Errorf("%d bytes where %s has %d", len(v.Bytes()), t, t.size)
		}
		return append(dst, v.Bytes()...), nil
	case avroEnum:
		n := slices.Index(t.symbols, v.Str())
		if n < 0 {
			return dst, fmt.Errorf("%s has no symbol %.40q; it has %s", t, v.Str(), strings.Join(t.symbols, ", "))
		}
		return binary.AppendVarint(dst, int64(n)), nil
	case avroArray:
		vs := v.List()
		if len(vs) > 0 {
			dst = binary.AppendVarint(dst, int64(len(vs)))
		}
		for i, e := range vs {
			var err error
			if dst, err = appendAvro(dst, t.of, e); err != nil {
				return dst, fmt.Errorf("element %d: %w", i, err)
			}
		}
		return append(dst, 0), nil
	case avroRecord:
		return appendAvroRecord(dst, t, v)
	case avroMap:
		return appendAvroMap(dst, t, v)
	default:
		panic("columnar: a value of " + t.String())
	}
}

// appendAvroOption appends a value of a union. It uses the first branch that holds the value directly, or else the
// first that holds it after a conversion.
func appendAvroOption(dst []byte, t *avroType, v value.Value) ([]byte, error) {
	n := len(dst)
	if v.IsNull() {
		if k := t.nullOption(); k >= 0 {
			return binary.AppendVarint(dst, int64(k)), nil
		}
		return dst, mismatch("null", t.text())
	}
	var first error
	for _, how := range []fit{fitsDirectly, converted} {
		for k, o := range t.options {
			if o.kind == avroNull || o.fits(vec.KindOf(v)) != how {
				continue
			}
			b, err := appendAvro(binary.AppendVarint(dst, int64(k)), o, v)
			if err == nil {
				return b, nil
			}
			dst = b[:n]
			if first == nil {
				first = err
			}
		}
	}
	if first == nil {
		first = mismatch(article(v), t.text())
	}
	return dst, first
}

// floatOf converts a float or an int to a float64. It fails if that would change the int's value.
func floatOf(v value.Value) (float64, error) {
	if v.Kind() == value.Float {
		return v.Float(), nil
	}
	n := v.Int()
	f := float64(n)
	if f >= 1<<63 || int64(f) != n {
		return 0, fmt.Errorf("%d has more digits than a float holds", n)
	}
	return f, nil
}

// float32Of converts a float or an int to a float32. It fails if that would change the value.
func float32Of(v value.Value) (float32, error) {
	f, err := floatOf(v)
	if err != nil {
		return 0, err
	}
	if float64(float32(f)) != f && !math.IsNaN(f) {
		return 0, fmt.Errorf("%v has more digits than a float of 32 bits holds; a double has them", f)
	}
	return float32(f), nil
}

// appendAvroString appends a text: a string as it is, a decimal in digits, a timestamp in RFC 3339.
func appendAvroString(dst []byte, v value.Value) ([]byte, error) {
	if v.Kind() == value.String {
		s := v.Str()
		if !utf8.ValidString(s) {
			return dst, fmt.Errorf("%.40q is not UTF-8", s)
		}
		return append(binary.AppendVarint(dst, int64(len(s))), s...), nil
	}
	var buf [64]byte
	text := value.AppendText(buf[:0], v)
	return append(binary.AppendVarint(dst, int64(len(text))), text...), nil
}

func appendAvroTime(dst []byte, t *avroType, v value.Value) ([]byte, error) {
	const day = 24 * 60 * 60
	at := v.Time()
	seconds, nanos := at.Unix(), int64(at.Nanosecond())
	switch {
	case v.Instant().IsInfinite():
		return dst, errNotFinite(v, t.text())
	case t.logical == logicalDate && (seconds%day != 0 || nanos != 0):
		return dst, fmt.Errorf("%s has a time of day that date doesn't hold", v)
	case t.logical == logicalDate:
		return binary.AppendVarint(dst, seconds/day), nil
	case nanos%int64(t.unit) != 0:
		return dst, fmt.Errorf("%s has a part of a unit that %s doesn't hold", v, t.text())
	case t.logical == logicalNanos && v.Instant().Era != 0:
		return dst, fmt.Errorf("%s is beyond the range of %s", v, t.text())
	}
	return binary.AppendVarint(dst, seconds*int64(time.Second/t.unit)+nanos/int64(t.unit)), nil
}

func appendAvroDecimal(dst []byte, t *avroType, v value.Value) ([]byte, error) {
	d := decimalOf(v)
	if d.IsNaN() {
		return dst, errNotFinite(v, t.text())
	}
	more := int(d.Exponent()) + t.scale
	if more < 0 {
		return dst, fmt.Errorf("%s has more than the %d digits behind the point that %s holds", d, t.scale, t.text())
	}
	// A number without digits before the point always fits, because a schema's scale is at most its precision.
	if n := d.IntDigits(); n > 0 && n+t.scale > t.digits {
		return dst, fmt.Errorf("%s has more digits than %s holds", d, t.text())
	}
	var buf [16]byte
	b := buf[:0]
	if coef, _, ok := d.Small(); ok && more < len(powersOfTen) && fitsTimes(coef, powersOfTen[more]) {
		b = appendTwos(b, coef*powersOfTen[more])
	} else {
		n := new(big.Int).Exp(big.NewInt(10), big.NewInt(int64(more)), nil)
		b = bigTwos(n.Mul(n, d.Coefficient()))
	}
	if t.kind != avroFixed {
		return append(binary.AppendVarint(dst, int64(len(b))), b...), nil
	}
	if len(b) > t.size {
		return dst, fmt.Errorf("%s needs %d bytes, %s has %d", d, len(b), t, t.size)
	}
	fill := byte(0)
	if b[0]&0x80 != 0 {
		fill = 0xff
	}
	for range t.size - len(b) {
		dst = append(dst, fill)
	}
	return append(dst, b...), nil
}

var powersOfTen = [19]int64{1, 1e1, 1e2, 1e3, 1e4, 1e5, 1e6, 1e7, 1e8, 1e9, 1e10, 1e11, 1e12, 1e13, 1e14, 1e15, 1e16, 1e17, 1e18}

// fitsTimes reports whether n*m fits in an int64. m must be positive.
func fitsTimes(n, m int64) bool { return n <= math.MaxInt64/m && n >= math.MinInt64/m }

// appendTwos appends n in two's complement, the most significant byte first, in as few bytes as hold it.
func appendTwos(dst []byte, n int64) []byte {
	size := 8
	for size > 1 && n >= -1<<(8*size-9) && n < 1<<(8*size-9) {
		size--
	}
	for i := size - 1; i >= 0; i-- {
		dst = append(dst, byte(n>>(8*i)))
	}
	return dst
}

// bigTwos is like appendTwos for an integer of any size, but returns a new slice.
func bigTwos(n *big.Int) []byte {
	if n.Sign() >= 0 {
		b := n.Bytes()
		if len(b) == 0 || b[0]&0x80 != 0 {
			b = append([]byte{0}, b...)
		}
		return b
	}
	// -2^(8*size-1) is the least that size bytes hold; Not is -n-1.
	size := new(big.Int).Not(n).BitLen()/8 + 1
	b := new(big.Int).Add(n, new(big.Int).Lsh(big.NewInt(1), uint(size)*8)).Bytes()
	for len(b) < size {
		b = append([]byte{0}, b...)
	}
	return b
}

var errUUID = errors.New("it is no UUID in the form 123e4567-e89b-12d3-a456-426614174000")

func appendUUID(dst []byte, s string) ([]byte, error) {
	if len(s) != 36 || s[8] != '-' || s[13] != '-' || s[18] != '-' || s[23] != '-' {
		return dst, errUUID
	}
	n := len(dst)
	for _, part := range []string{s[:8], s[9:13], s[14:18], s[19:23], s[24:]} {
		var err error
		if dst, err = hex.AppendDecode(dst, []byte(part)); err != nil {
			return dst[:n], errUUID
		}
	}
	return dst, nil
}

// appendAvroBytes appends a length and the bytes.
func appendAvroBytes(dst, b []byte) []byte {
	return append(binary.AppendVarint(dst, int64(len(b))), b...)
}

// appendAvroRecord appends an object as a record. A field that the object lacks is its default, or else null.
func appendAvroRecord(dst []byte, t *avroType, v value.Value) (_ []byte, err error) {
	unplaced := len(v.Pairs()) / 2
	for _, f := range t.fields {
		member, ok := v.Member(f.name)
		if ok {
			unplaced--
		}
		if ok || f.def == nil {
			dst, err = appendAvro(dst, f.typ, member)
		} else {
			var def []byte
			def, err = f.def()
			dst = append(dst, def...)
		}
		if err != nil {
			return dst, fmt.Errorf("field %s: %w", f.name, err)
		}
	}
	for name := range v.Members() {
		if unplaced > 0 && t.field(name) < 0 {
			return dst, fmt.Errorf("%s has no field %.40q", t, name)
		}
	}
	return dst, nil
}

// appendAvroMap appends an object as a map.
func appendAvroMap(dst []byte, t *avroType, v value.Value) (_ []byte, err error) {
	if n := len(v.Pairs()) / 2; n > 0 {
		dst = binary.AppendVarint(dst, int64(n))
	}
	for name, member := range v.Members() {
		if dst, err = appendAvro(appendAvroBytes(dst, vec.Raw(name)), t.of, member); err != nil {
			return dst, fmt.Errorf("field %s: %w", name, err)
		}
	}
	return append(dst, 0), nil
}
