package scalar

import (
	"bytes"
	"cmp"
	"fmt"

	"github.com/tridentd/tridentd/internal/base/types"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/base/vec"
)

// outcome is the result of a comparison, with one bit for each possible result. A comparison operator is the set of the
// outcomes for which it is true.
type outcome uint8

const (
	less outcome = 1 << iota
	equal
	greater
	unordered // one of the floats is NaN

	lessOrEqual    = less | equal
	greaterOrEqual = greater | equal
	notEqual       = less | greater | unordered
)

var comparisons = map[string]outcome{
	"<": less, "<=": lessOrEqual, "==": equal, "!=": notEqual, ">=": greaterOrEqual, ">": greater,
}

// flipped has the operators that change when their operands are exchanged.
var flipped = map[string]string{"<": ">", "<=": ">=", ">": "<", ">=": "<="}

// flip is the operator with its sides exchanged.
func (op outcome) flip() outcome {
	f := op &^ (less | greater)
	if op&less != 0 {
		f |= greater
	}
	if op&greater != 0 {
		f |= less
	}
	return f
}

func outcomeOf(c int) outcome {
	switch {
	case c < 0:
		return less
	case c > 0:
		return greater
	}
	return equal
}

func compareFloats(a, b float64) outcome {
	switch {
	case a < b:
		return less
	case a > b:
		return greater
	case a == b:
		return equal
	}
	return unordered
}

// compareIntFloat compares exactly: it doesn't round a to a float.
func compareIntFloat(a int64, b float64) outcome {
	switch {
	case b != b:
		return unordered
	case b >= 1<<63:
		return less
	case b < -1<<63:
		return greater
	}
	whole := int64(b)
	if c := cmp.Compare(a, whole); c != 0 {
		return outcomeOf(c)
	}
	return outcomeOf(cmp.Compare(0, b-float64(whole)))
}

// compareValues compares two values that are not null. ok is false if their kinds cannot be compared.
func compareValues(a, b value.Value) (o outcome, ok bool) {
	ka, kb := a.Kind(), b.Kind()
	switch {
	case ka == value.Float && kb == value.Float:
		return compareFloats(a.Float(), b.Float()), true
	case ka == value.Int && kb == value.Float:
		return compareIntFloat(a.Int(), b.Float()), true
	case ka == value.Float && kb == value.Int:
		return compareIntFloat(b.Int(), a.Float()).flip(), true
	case ka == kb, ka == value.Int && kb == value.Decimal, ka == value.Decimal && kb == value.Int:
		return outcomeOf(value.Compare(a, b)), true
	}
	return 0, false
}

// equalValues implements == for values whose types are known only at run time. Null equals only null, and values whose
// kinds cannot be compared are unequal.
func equalValues(a, b value.Value) bool {
	if a.IsNull() || b.IsNull() {
		return a.IsNull() && b.IsNull()
	}
	o, ok := compareValues(a, b)
	return ok && o == equal
}

// comparable reports whether operands of two kinds may be compared with ==.
func comparable(a, b vec.Kind) bool {
	return a == b || a == vec.Any || b == vec.Any || a == vec.Null || b == vec.Null || types.Widens(a, b) || types.Widens(b, a)
}

// Compare applies a comparison operator, such as "<=". The result is never null: null equals only null, and is neither
// less nor greater than anything.
func (b *Builder) Compare(s Source, operator string, l, r *Expr) *Expr {
	name, equality := operator, operator == "==" || operator == "!="
	if l.constant() && !r.constant() { // the kernels expect a constant on the right
		l, r = r, l
		name = cmp.Or(flipped[name], name)
	}
	l, r = sameNumbers(l, r)
	var asDecimal Literal
	switch lk, rk := l.Type.Kind, r.Type.Kind; {
	case l.isNil() || r.isNil():
		if !equality {
			return b.ErrorAtOperator(s, "== nil and != nil test for nil", "%s with nil is never true", operator)
		}
		if l.isNil() {
			l = r
		}
		if operator == "==" {
			return b.fold(node(s, IsNull, tBool, false, l))
		}
		return b.fold(node(s, NotNull, tBool, false, l))
	case lk == vec.Any || rk == vec.Any:
		if d := r.asDecimal(); d.Type.Kind == vec.Decimal {
			asDecimal = d.Value
		}
	case !comparable(lk, rk):
		return b.incomparable(s, operator, l, r)
	case lk == vec.List, lk == vec.Bool && !equality:
		return b.ErrorAtOperator(s, "", "%s doesn't apply, %s", operator, l.Describe())
	case lk == vec.Decimal || rk == vec.Decimal:
		l, r = b.convert(l, tDecimal, ""), b.convert(r, tDecimal, "")
	case lk != rk && r.constant():
		r = exactConstant(r, l.Type.Type)
	}
	e := node(s, Compare, tBool, false, l, r)
	e.Name, e.Value = name, asDecimal
	return b.fold(e)
}

// exactConstant converts an int constant to a float, or the reverse, if that keeps its exact value.
func exactConstant(e *Expr, to vec.Type) *Expr {
	const exact = 1 << 53
	if to.Kind == vec.Float {
		if i := e.Value.Int(); -exact <= i && i <= exact {
			return NewConstant(e.Source, to, value.FloatOf(float64(i)))
		}
	} else if f := e.Value.Float(); -exact <= f && f <= exact && f == float64(int64(f)) {
		return NewConstant(e.Source, to, value.IntOf(int64(f)))
	}
	return e
}

func (b *Builder) incomparable(s Source, operator string, l, r *Expr) *Expr {
	hint := ""
	literal, other := r, l
	if l.constant() {
		literal, other = l, r
	}
	switch k := literal.Type.Kind; {
	case other.Type.Kind == vec.Time && k == vec.String && literal.constant():
		hint = fmt.Sprintf("write timestamp(%s)", literal.Subject())
	case other.Type.Kind == vec.String && types.IsNumber(k) && literal.constant():
		hint = fmt.Sprintf("declare %s under types:, or write %s(%s)", other.Subject(), k, other.Subject())
	case l.Type.Kind == vec.Float || r.Type.Kind == vec.Float:
		hint = "convert one: decimal(x) or float(x)"
	}
	return b.ErrorAtOperator(s, hint, "%s compares values of one type, %s and %s", operator, l.Describe(), r.Describe())
}

func newCompareKernel(e *Expr, left, right kernel) kernel {
	l := e.Args[0]
	r := e.Args[1]
	op := comparisons[e.Name]
	if l.Type.Kind == vec.Any || r.Type.Kind == vec.Any {
		return &compareAny{l: left, r: right, op: op, constant: r.constant(), decimal: e.Value.Value, text: e.Text}
	}
	k := &compareKernel{l: left, r: right, op: op, threeValued: e.N == ThreeValued, val: r.Value.Value}
	k.ordersNaN = e.N != 0 && l.Type.Kind == vec.Float
	k.constant = r.constant() && !r.isNil() && l.Type.Kind == r.Type.Kind && !k.ordersNaN
	return k
}

// nullKernel is x == nil, or x != nil.
type nullKernel struct {
	x    kernel
	want bool
	buf  vec.Column
}

func (k *nullKernel) eval(m *machine, sel []int32, out *vec.Column) *vec.Column {
	x := k.x.eval(m, sel, &k.buf)
	out.Reset(tBool, m.n)
	if !x.HasNulls() {
		for _, r := range sel {
			out.Bool[r] = !k.want
		}
		return out
	}
	for _, r := range sel {
		out.Bool[r] = x.Null[r] == k.want
	}
	return out
}

func (k *nullKernel) filter(m *machine, sel, dst []int32) []int32 {
	x := k.x.eval(m, sel, &k.buf)
	if !x.HasNulls() {
		if k.want {
			return dst
		}
		return append(dst, sel...)
	}
	return filterNulls(dst, x.Null, sel, k.want)
}

// filterNulls appends the rows that are null, or those that aren't.
func filterNulls(dst []int32, null []bool, sel []int32, want bool) []int32 {
	n, out := len(dst), room(dst, len(sel))
	for _, r := range sel {
		out[n] = r
		n += bit(null[r] == want)
	}
	return out[:n]
}

// compareAny compares values whose types are known only at run time.
type compareAny struct {
	l, r       kernel
	op         outcome
	constant   bool        // the right side is the same at every row
	decimal    value.Value // a float literal on the right, converted for comparisons with decimals
	text       string
	bufL, bufR vec.Column
}

func (k *compareAny) eval(m *machine, sel []int32, out *vec.Column) *vec.Column {
	a, b := k.l.eval(m, sel, &k.bufL), k.r.eval(m, sel, &k.bufR)
	out.Reset(tBool, m.n)
	equality := k.op == equal || k.op == notEqual
	var y value.Value
	for i, r := range sel {
		x := a.Value(int(r))
		if i == 0 || !k.constant {
			y = b.Value(int(r))
		}
		if x.Kind() == value.Int && y.Kind() == value.Int {
			out.Bool[r] = outcomeOf(cmp.Compare(x.Int(), y.Int()))&k.op != 0
			continue
		}
		if x.Kind() == value.Decimal && k.decimal.Kind() == value.Decimal {
			out.Bool[r] = outcomeOf(value.Compare(x, k.decimal))&k.op != 0
			continue
		}
		if mixed(x, y) || mixed(y, x) {
			m.fail(r, func() string { return k.text + ": " + errMixed })
			out.SetNull(int(r))
			continue
		}
		if equality {
			out.Bool[r] = equalValues(x, y) == (k.op == equal)
			continue
		}
		out.Bool[r] = false
		if x.IsNull() || y.IsNull() {
			continue
		}
		o, ok := compareValues(x, y)
		if kind := x.Kind(); !ok || kind == value.Bool || x.IsNested() {
			m.fail(r, func() string {
				return fmt.Sprintf("%s: %s and %s have no order", k.text, articleOf(x), articleOf(y))
			})
			out.SetNull(int(r))
			continue
		}
		out.Bool[r] = o&k.op != 0
	}
	return out
}

const errMixed = "a float and a decimal don't mix, convert one"

func mixed(a, b value.Value) bool { return a.Kind() == value.Float && b.Kind() == value.Decimal }

// compareKernel compares columns of one type, or of int and float. With null, == and != test for null, the others
// are false, unless the comparison is three-valued.
type compareKernel struct {
	l, r        kernel
	op          outcome
	threeValued bool
	ordersNaN   bool
	constant    bool // the right side is val
	val         value.Value
	bufL, bufR  vec.Column
	some        []int32    // the rows without nulls
	result      vec.Column // holds the results when the kernel runs as a filter
}

func (k *compareKernel) eval(m *machine, sel []int32, out *vec.Column) *vec.Column {
	return k.compare(m, k.l.eval(m, sel, &k.bufL), sel, out)
}

// compare evaluates the right side and compares a with it.
func (k *compareKernel) compare(m *machine, a *vec.Column, sel []int32, out *vec.Column) *vec.Column {
	b := k.r.eval(m, sel, &k.bufR)
	m.ctx.Limit.spend(0)
	out.Reset(tBool, m.n)
	o := out.Bool
	if a.HasNulls() || b.HasNulls() {
		k.some = k.some[:0]
		for _, r := range sel {
			if x, y := a.IsNull(int(r)), b.IsNull(int(r)); x || y {
				o[r] = k.nulls(x, y)
				if k.threeValued {
					out.SetNull(int(r))
				}
			} else {
				k.some = append(k.some, r)
			}
		}
		sel = k.some
	}
	switch lk, rk := a.Type.Kind, b.Type.Kind; {
	case lk != rk && lk == vec.Int:
		for _, r := range sel {
			o[r] = compareIntFloat(a.Int[r], b.Float[r])&k.op != 0
		}
	case lk != rk:
		flipped := k.op.flip()
		for _, r := range sel {
			o[r] = compareIntFloat(b.Int[r], a.Float[r])&flipped != 0
		}
	case len(a.Era) != 0 || len(b.Era) != 0:
		for _, r := range sel {
			o[r] = outcomeOf(a.Instant(int(r)).Compare(b.Instant(int(r))))&k.op != 0
		}
	case lk == vec.Int || lk == vec.Time:
		compareInto(o, a.Int, b.Int, sel, k.op)
	case k.ordersNaN:
		for _, r := range sel {
			o[r] = outcomeOf(cmp.Compare(-b.Float[r], -a.Float[r]))&k.op != 0 // cmp puts NaN first
		}
	case lk == vec.Float:
		compareInto(o, a.Float, b.Float, sel, k.op)
	case lk == vec.String || lk == vec.Bytes:
		for _, r := range sel {
			o[r] = compareStrings(a.Str[r], b.Str[r], k.op)
		}
	case lk == vec.Bool:
		for _, r := range sel {
			o[r] = outcomeOf(bit(a.Bool[r])-bit(b.Bool[r]))&k.op != 0
		}
	case lk == vec.Decimal:
		for _, r := range sel {
			o[r] = outcomeOf(a.Dec[r].Cmp(b.Dec[r]))&k.op != 0
		}
	default:
		for _, r := range sel {
			o[r] = outcomeOf(value.Compare(a.Value(int(r)), b.Value(int(r))))&k.op != 0
		}
	}
	return out
}

// nulls returns the result of the comparison if at least one operand is null. l and r say which ones are.
func (k *compareKernel) nulls(l, r bool) bool {
	return k.op == equal && l && r || k.op == notEqual && l != r
}

// compareStrings applies a comparison operator to two strings. For == and != it only tests equality, which is faster.
func compareStrings(a, b []byte, op outcome) bool {
	switch op {
	case equal:
		return string(a) == string(b)
	case notEqual:
		return string(a) != string(b)
	}
	return outcomeOf(bytes.Compare(a, b))&op != 0
}

func compareInto[T int64 | float64](o []bool, a, b []T, sel []int32, op outcome) {
	switch op {
	case less:
		for _, r := range sel {
			o[r] = a[r] < b[r]
		}
	case lessOrEqual:
		for _, r := range sel {
			o[r] = a[r] <= b[r]
		}
	case equal:
		for _, r := range sel {
			o[r] = a[r] == b[r]
		}
	case notEqual:
		for _, r := range sel {
			o[r] = a[r] != b[r]
		}
	case greaterOrEqual:
		for _, r := range sel {
			o[r] = a[r] >= b[r]
		}
	case greater:
		for _, r := range sel {
			o[r] = a[r] > b[r]
		}
	}
}

func (k *compareKernel) filter(m *machine, sel, dst []int32) []int32 {
	if !k.constant {
		return truths(k.eval(m, sel, &k.result), sel, dst)
	}
	a := k.l.eval(m, sel, &k.bufL)
	m.ctx.Limit.spend(0)
	if a.HasNulls() {
		if k.op == notEqual && !k.threeValued { // which is true for null
			return truths(k.compare(m, a, sel, &k.result), sel, dst)
		}
		start := len(dst)
		dst = filterNulls(dst, a.Null, sel, false)
		sel, dst = dst[start:], dst[:start]
	}
	switch a.Type.Kind {
	case vec.Int:
		return filterConst(dst, a.Int, k.val.Int(), sel, k.op)
	case vec.Time:
		if t := k.val.Instant(); t.Era == 0 && len(a.Era) == 0 {
			return filterConst(dst, a.Int, t.Nanos, sel, k.op)
		}
	case vec.Float:
		return filterConst(dst, a.Float, k.val.Float(), sel, k.op)
	case vec.String:
		return filterString(dst, a.Str, k.val.Str(), sel, k.op)
	default:
	}
	return truths(k.compare(m, a, sel, &k.result), sel, dst)
}

// filterConst appends to dst each selected row r for which "a[r] op b" is true. To avoid an unpredictable branch, it
// writes every row, and advances the output position only for a match.
func filterConst[T int64 | float64](dst []int32, a []T, b T, sel []int32, op outcome) []int32 {
	n, out := len(dst), room(dst, len(sel))
	switch op {
	case less:
		for _, r := range sel {
			out[n] = r
			n += bit(a[r] < b)
		}
	case lessOrEqual:
		for _, r := range sel {
			out[n] = r
			n += bit(a[r] <= b)
		}
	case equal:
		for _, r := range sel {
			out[n] = r
			n += bit(a[r] == b)
		}
	case notEqual:
		for _, r := range sel {
			out[n] = r
			n += bit(a[r] != b)
		}
	case greaterOrEqual:
		for _, r := range sel {
			out[n] = r
			n += bit(a[r] >= b)
		}
	case greater:
		for _, r := range sel {
			out[n] = r
			n += bit(a[r] > b)
		}
	}
	return out[:n]
}

// room extends dst by n elements of undefined content. It allocates only if the capacity is too small.
func room(dst []int32, n int) []int32 {
	if cap(dst)-len(dst) >= n {
		return dst[:len(dst)+n]
	}
	return append(dst, make([]int32, n)...)
}

func bit(b bool) int {
	if b {
		return 1
	}
	return 0
}

func filterString(dst []int32, a [][]byte, b string, sel []int32, op outcome) []int32 {
	if op != equal && op != notEqual {
		raw := vec.Raw(b)
		for _, r := range sel {
			if compareStrings(a[r], raw, op) {
				dst = append(dst, r)
			}
		}
		return dst
	}
	n, out := len(dst), room(dst, len(sel))
	for _, r := range sel {
		out[n] = r
		n += bit((string(a[r]) == b) == (op == equal))
	}
	return out[:n]
}
