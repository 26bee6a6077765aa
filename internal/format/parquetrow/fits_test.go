package parquetrow

import (
	"math"
	"testing"

	"github.com/tridentd/tridentd/decimal"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/base/vec"
)

func TestWhatSurelyFitsPassesTheChecker(t *testing.T) {
	values := map[vec.Kind][]value.Value{
		vec.Int:    {value.IntOf(1), value.IntOf(math.MinInt64), value.NullValue()},
		vec.String: {value.StringOf("a\n\xff"), value.StringOf("infinity")},
		vec.Time:   {value.Infinity.Value(), value.Instant{Era: 20}.Value()},
	}
	for _, nanos := range []int64{0, 1, -1, -1000, math.MaxInt64 / 1000 * 1000, math.MinInt64 / 1000 * 1000} {
		values[vec.Time] = append(values[vec.Time], value.Instant{Nanos: nanos}.Value())
	}
	for _, text := range []string{"0", "99.99", "-99.99", "100", "-100", "0.001", "1e17", "1e18", "1e40", "12345678901234567890.5"} {
		d, err := decimal.Parse(text)
		if err != nil {
			t.Fatal(err)
		}
		values[vec.Decimal] = append(values[vec.Decimal], value.DecimalOf(d))
	}
	values[vec.Decimal] = append(values[vec.Decimal], value.DecimalOf(decimal.NaN()))
	columns := []Column{
		{Type: TypeInt},
		{Type: TypeInt32},
		{Type: TypeString},
		{Type: TypeUUID},
		{Type: TypeDate},
		{Type: TypeTimestamp},
		{Type: TypeTimestampMicros},
		{Type: TypeLocalTimestamp},
		{Type: TypeDecimal, Precision: 4, Scale: 2},
		{Type: TypeDecimal},
	}
	recognized := map[vec.Kind]bool{}
	for kind, all := range values {
		for _, v := range all {
			in := new(vec.Column)
			in.Reset(vec.Type{Kind: kind}, 1)
			if err := in.SetValue(0, v); err != nil {
				t.Fatal(err)
			}
			row := append(value.AppendJSON([]byte(`{"v":`), v), '}')
			for _, c := range columns {
				c.Name = "v"
				f := Field{Column: c, ID: 1, Required: true}
				if !f.SurelyFits(in, 0) {
					continue
				}
				recognized[kind] = true
				if err := Checker([]Field{f})(row); err != nil {
					t.Errorf("%s in %v: %v", row, c.Type, err)
				}
			}
		}
	}
	if len(recognized) != len(values) {
		t.Errorf("only values of the kinds %v are recognized", recognized)
	}
}
