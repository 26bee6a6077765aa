package value_test

import (
	"bytes"
	"encoding/hex"
	"math"
	"slices"
	"testing"
	"time"

	"github.com/tridentd/tridentd/internal/base/value"
)

func TestTimesOfAllYearsKeepTheirOrderAndValue(t *testing.T) {
	times := []time.Time{
		time.Unix(0, math.MinInt64).Add(-1), time.Unix(0, math.MinInt64), time.Unix(0, math.MaxInt64),
		time.Unix(0, math.MaxInt64).Add(1), time.Date(9999, 12, 31, 23, 59, 59, 999_999_999, time.UTC),
	}
	for at := (time.Time{}); at.Year() < 10000; at = at.Add(1000*24*time.Hour + 123_456_789) {
		times = append(times, at)
	}
	slices.SortFunc(times, time.Time.Compare)
	var previous value.Value
	for _, at := range times {
		v, err := value.FromTime(at)
		if err != nil {
			t.Fatal(err)
		}
		key := value.AppendKey(nil, v)
		if value.Compare(previous, v) >= 0 || bytes.Compare(value.AppendKey(nil, previous), key) >= 0 {
			t.Fatalf("%s is not before %s", previous, v)
		}
		fromKey, _, _ := value.DecodeKey(key)
		fromRow, _, _ := value.DecodeBinary(value.AppendBinary(nil, v))
		if !fromKey.Time().Equal(at) || !fromRow.Time().Equal(at) {
			t.Fatalf("%s comes back as %s and %s", at, fromKey, fromRow)
		}
		previous = v
	}
}

func TestStoredBytesOfTimesAndObjects(t *testing.T) {
	object, err := value.ObjectOf([]value.Value{value.StringOf("a"), value.BoolOf(true)})
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		v        value.Value
		key, row string
	}{
		{value.TimeOf(1), "308000000000000001", "0902"},
		{value.Instant{Era: -1, Nanos: 1}.Value(), "2fff8000000000000001", "0eff02"},
		{value.Instant{Era: 1, Nanos: 1}.Value(), "31018000000000000001", "0e0102"},
		{object, "40206100010500", "0d0207016102"},
	} {
		key, row := hex.EncodeToString(value.AppendKey(nil, c.v)), hex.EncodeToString(value.AppendBinary(nil, c.v))
		if key != c.key || row != c.row {
			t.Errorf("%s: key %s, row %s", c.v, key, row)
		}
	}
}
