package value_test

import (
	"bytes"
	"encoding/json"
	"reflect"
	"slices"
	"testing"

	"github.com/tridentd/tridentd/internal/base/value"
)

// These apply a default, or normalize.
type (
	quota       struct{ Max int }
	quotaPair   struct{ Max int }
	priority    int
	growingPair int64 // it reads euros, but writes cents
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

func (q *quota) UnmarshalJSON(b []byte) error       { return readQuota(b, &q.Max) }
func (q quotaPair) MarshalJSON() ([]byte, error)    { return json.Marshal(quota(q)) }
func (q *quotaPair) UnmarshalJSON(b []byte) error   { return readQuota(b, &q.Max) }
func (c growingPair) MarshalJSON() ([]byte, error)  { return json.Marshal(int64(c)) }
func (c *growingPair) UnmarshalJSON(b []byte) error { return readEuros(b, c) }

func (p *priority) UnmarshalJSON(b []byte) error {
	err := json.Unmarshal(b, (*int)(p))
	*p = max(*p, 1)
	return err
}

// sealedQuota has an unexported field, so its methods also encode it between tasks.
type sealedQuota struct{ limit int }

func (q sealedQuota) MarshalJSON() ([]byte, error)  { return json.Marshal(quota{q.limit}) }
func (q *sealedQuota) UnmarshalJSON(b []byte) error { return readQuota(b, &q.limit) }

// storedAndRead returns a pointer to what a cell makes of v.
func storedAndRead(t *testing.T, v any) any {
	t.Helper()
	cell := valid(value.AnyCellOf(reflect.TypeOf(v)))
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

// expectAsStandard compares with encoding/json.
func expectAsStandard(t *testing.T, values []any) {
	t.Helper()
	for _, v := range values {
		if valid(value.AnyCellOf(reflect.TypeOf(v))).Fields()[0].Form == nil { // a scalar column has no methods
			continue
		}
		want := reflect.New(reflect.TypeOf(v)).Interface()
		valid(0, json.Unmarshal(valid(json.Marshal(v)), want))
		if got := storedAndRead(t, v); !reflect.DeepEqual(got, want) {
			t.Errorf("%T is read as %s, want %s", v, valid(json.Marshal(got)), valid(json.Marshal(want)))
		}
	}
}

func TestPairMayApplyADefault(t *testing.T) {
	expectAsStandard(t, positions(quotaPair{}))
	expectAsStandard(t, positions(sealedQuota{}))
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

func TestLoneUnmarshalersAreNotCalled(t *testing.T) {
	for _, v := range slices.Concat(positions(quota{}), positions(priority(-3)), positions(tally{N: 1234})) {
		if got := storedAndRead(t, v); !reflect.DeepEqual(got, pointerTo(v)) {
			t.Errorf("%T is read as %s", v, valid(json.Marshal(got)))
		}
	}
}

// entry has a default beside an amount that its unmarshaler would multiply.
type entry struct {
	Quota quota
	Cents onlyReads
}

// These have an unmarshaler for another format, which finds no N.
type (
	tally     struct{ N, Max int }
	tallyPair struct{ N, Max int }
)

func (c *tally) UnmarshalJSON(b []byte) error     { return readQuota(b, &c.Max) }
func (c tallyPair) MarshalJSON() ([]byte, error)  { return json.Marshal(tally(c)) }
func (c *tallyPair) UnmarshalJSON(b []byte) error { return readQuota(b, &c.Max) }

func TestPairMayNotEraseAPart(t *testing.T) {
	cell := valid(value.CellOf[Holder[tallyPair]]())
	valid(cell.Encode(nil, Holder[tallyPair]{}))
	for _, v := range []tallyPair{{N: 1234}, {N: -1, Max: 7}} {
		_, err := cell.Encode(nil, Holder[tallyPair]{v})
		expectError(t, err, "reads another value")
	}
}

func TestHasDefaults(t *testing.T) {
	if !valid(value.RowOf[Holder[map[string][]*quotaPair]]()).Any().HasDefaults() {
		t.Error("the default of a pair is not found")
	}
	if !valid(value.RowOf[Holder[entry]]()).Any().HasDefaults() {
		t.Error("the default of a lone unmarshaler is not found")
	}
	if valid(value.RowOf[Holder[[]growingPair]]()).Any().HasDefaults() {
		t.Error("methods that keep zero count as a default")
	}
}
