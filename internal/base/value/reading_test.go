package value_test

import (
	"bytes"
	"encoding/json"
	"reflect"
	"testing"

	"github.com/tridentd/tridentd/internal/base/value"
)

// These apply a default, or normalize.
type (
	quota        struct{ Max int }
	quotaPair    struct{ Max int }
	quotaPointer struct{ Max int } // its marshaler is called only at some positions
	priority     int
	growingPair  int64 // it reads euros, but writes cents
)

func readQuota(b []byte, limit *int) error {
	var v struct{ Max int }
	err := json.Unmarshal(b, &v)
	if v.Max == 0 {
		v.Max = 100
	}
	*limit = v.Max
	return err
}

func (q *quota) UnmarshalJSON(b []byte) error        { return readQuota(b, &q.Max) }
func (q quotaPair) MarshalJSON() ([]byte, error)     { return json.Marshal(quota(q)) }
func (q *quotaPair) UnmarshalJSON(b []byte) error    { return readQuota(b, &q.Max) }
func (q *quotaPointer) MarshalJSON() ([]byte, error) { return json.Marshal(quota(*q)) }
func (q *quotaPointer) UnmarshalJSON(b []byte) error { return readQuota(b, &q.Max) }
func (c growingPair) MarshalJSON() ([]byte, error)   { return json.Marshal(int64(c)) }
func (c *growingPair) UnmarshalJSON(b []byte) error  { return readEuros(b, c) }

func (p *priority) UnmarshalJSON(b []byte) error {
	err := json.Unmarshal(b, (*int)(p))
	*p = max(*p, 1)
	return err
}

// sealedQuota has an unexported field, so its methods also encode it between tasks.
type sealedQuota struct{ limit int }

func (q sealedQuota) MarshalJSON() ([]byte, error)  { return json.Marshal(quota{q.limit}) }
func (q *sealedQuota) UnmarshalJSON(b []byte) error { return readQuota(b, &q.limit) }

func oldReading() *value.Reading {
	r := new(value.Reading)
	r.Choose(true)
	return r
}

// storedAndRead returns a pointer to what a cell makes of v.
func storedAndRead(t *testing.T, v any, r *value.Reading) any {
	t.Helper()
	cell := valid(value.AnyCellOf(reflect.TypeOf(v))).With(r)
	back := reflect.New(reflect.TypeOf(v)).Interface()
	var stored []byte
	var err error
	loss := value.Losses([]reflect.Type{reflect.TypeOf(v)}, func() { stored, err = cell.Append(nil, pointerTo(v)) })
	if err == nil {
		err = cell.DecodeInto(stored, back)
	}
	if err != nil || loss != nil {
		t.Fatalf("%T: %v; enginetest reports %v", v, err, loss)
	}
	return back
}

// expectAsStandard compares with encoding/json, which is how release 8657f48b has stored and read a value.
func expectAsStandard(t *testing.T, r *value.Reading, values []any) {
	t.Helper()
	for _, v := range values {
		if valid(value.AnyCellOf(reflect.TypeOf(v))).Fields()[0].Form == nil { // a scalar column has no methods
			continue
		}
		want := reflect.New(reflect.TypeOf(v)).Interface()
		valid(0, json.Unmarshal(valid(json.Marshal(v)), want))
		if got := storedAndRead(t, v, r); !reflect.DeepEqual(got, want) {
			t.Errorf("%T is read as %s, want %s", v, valid(json.Marshal(got)), valid(json.Marshal(want)))
		}
	}
}

func TestPairMayApplyADefault(t *testing.T) {
	for _, r := range []*value.Reading{nil, oldReading()} {
		expectAsStandard(t, r, positions(quotaPair{}))
		expectAsStandard(t, r, positions(sealedQuota{}))
	}
	wire := valid(value.WireOf[sealedQuota]())
	var back sealedQuota
	valid(wire.DecodeInto(valid(wire.Append(nil, new(sealedQuota))), &back))
	if back.limit != 100 {
		t.Errorf("another task gets %d, want 100", back.limit)
	}
}

func TestPairIsTestedWithEachValue(t *testing.T) {
	cell := valid(value.CellOf[Holder[growingPair]]())
	if got := cell.Append(nil, Holder[growingPair]{0}); !bytes.Equal(got, jsonCell(`{"F":0}`)) {
		t.Errorf("zero is stored as %q", got)
	}
	_, err := cell.Encode(nil, Holder[growingPair]{12})
	expectError(t, err, "reads another value")
}

func TestOldReadingCallsStableUnmarshalers(t *testing.T) {
	for _, values := range [][]any{
		positions(quota{}), positions(quota{7}), positions(quotaPointer{}), positions(priority(-3)),
		positions(status("open")), positions(map[status]quota{"open": {}}), positions(rule{Name: "a"}),
	} {
		expectAsStandard(t, oldReading(), values)
	}
	for _, v := range positions(quota{}) {
		if got := storedAndRead(t, v, new(value.Reading)); !reflect.DeepEqual(got, pointerTo(v)) {
			t.Errorf("the current reading changes a %T", v)
		}
	}
}

func TestOldReadingIgnoresUnstableUnmarshalers(t *testing.T) {
	for _, values := range [][]any{
		positions(onlyReads(0)), positions(onlyReads(1234)), positions(pointerPair(1200)), positions(structReads{1234}),
		positions(onlyReadText(1234)), positions(map[onlyReadText]int{1200: 1}), positions(status("")),
	} {
		for _, v := range values {
			if got := storedAndRead(t, v, oldReading()); !reflect.DeepEqual(got, pointerTo(v)) {
				t.Errorf("%T: %+v is read as %s", v, v, valid(json.Marshal(got)))
			}
		}
	}
}

// entry has a default beside an amount that its unmarshaler would multiply.
type entry struct {
	Quota quota
	Cents onlyReads
}

// wrapped has an unmarshaler of its own, which calls those of all its parts.
type wrapped[T any] struct {
	F   T
	Raw quota `tridentstore:",raw"`
}

func (w *wrapped[T]) UnmarshalJSON(b []byte) error {
	var plain struct {
		F   T
		Raw quota
	}
	err := json.Unmarshal(b, &plain)
	*w = wrapped[T]{plain.F, plain.Raw}
	return err
}

func expectOldReading[T any](t *testing.T, stored, want T) {
	t.Helper()
	got := storedAndRead(t, wrapped[T]{F: stored}, oldReading())
	if !reflect.DeepEqual(got, &wrapped[T]{F: want}) {
		t.Errorf("%T is read as %s", stored, valid(json.Marshal(got)))
	}
}

func TestOldReadingKeepsADefaultBesideAnUnstableField(t *testing.T) {
	stored := entry{quota{}, 1234}
	want := entry{quota{100}, 1234}
	expectOldReading(t, stored, want)
	expectOldReading(t, &stored, &want)
	expectOldReading(t, []entry{stored, {}}, []entry{want, {quota{100}, 0}})
	expectOldReading(t, map[string]entry{"a": stored}, map[string]entry{"a": want})
}

func TestFixedReadingDoesNotChange(t *testing.T) {
	r := oldReading()
	r.Fix()
	if r.Choose(false) || !r.Choose(true) || !r.CallsUnmarshalers() {
		t.Error("another store has changed the reading")
	}
}

// These have an unmarshaler for another format, which finds no N.
type (
	tally     struct{ N, Max int }
	tallyPair struct{ N, Max int }
)

func (c *tally) UnmarshalJSON(b []byte) error     { return readQuota(b, &c.Max) }
func (c tallyPair) MarshalJSON() ([]byte, error)  { return json.Marshal(tally(c)) }
func (c *tallyPair) UnmarshalJSON(b []byte) error { return readQuota(b, &c.Max) }

// stock is never negative.
type stock int

func (s *stock) UnmarshalJSON(b []byte) error {
	err := json.Unmarshal(b, (*int)(s))
	*s = max(*s, 0)
	return err
}

func TestPairMayNotEraseAPart(t *testing.T) {
	cell := valid(value.CellOf[Holder[tallyPair]]())
	valid(cell.Encode(nil, Holder[tallyPair]{}))
	for _, v := range []tallyPair{{N: 1234}, {N: -1, Max: 7}} {
		_, err := cell.Encode(nil, Holder[tallyPair]{v})
		expectError(t, err, "reads another value")
	}
}

func TestOldReadingErasesNothing(t *testing.T) {
	for _, n := range []int{1234, -5} {
		stored := tally{N: n}
		want := tally{N: n, Max: 100}
		if got := storedAndRead(t, stored, oldReading()); !reflect.DeepEqual(got, &want) {
			t.Errorf("%+v is read as %+v", stored, got)
		}
		expectOldReading(t, &stored, &want)
		expectOldReading(t, []tally{stored}, []tally{want})
		expectOldReading(t, map[string]tally{"a": stored}, map[string]tally{"a": want})
	}
	expectAsStandard(t, oldReading(), positions(stock(-5)))
}

func TestHasDefaults(t *testing.T) {
	if !valid(value.RowOf[Holder[map[string][]*quotaPair]]()).HasDefaults() {
		t.Error("the default of a pair is not found")
	}
	if !valid(value.RowOf[Holder[entry]]()).HasDefaults() {
		t.Error("the default of a lone unmarshaler is not found")
	}
	if valid(value.RowOf[Holder[[]growingPair]]()).HasDefaults() {
		t.Error("methods that keep zero count as a default")
	}
}
