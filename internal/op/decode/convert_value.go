package decode

import (
	"errors"
	"fmt"

	"github.com/tridentd/tridentd/decimal"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/base/vec"
)

// SetValue stores a value of a format that has types, such as Avro, in row i of a column. It converts the value to the
// column's declared type where that loses nothing. The column may keep a reference to the value's memory.
func SetValue(c *vec.Column, i int, v value.Value) error {
	if !v.IsNull() && c.Type.Kind != vec.Any && vec.KindOf(v) != c.Type.Kind {
		declared, err := declaredAs(c, v)
		if err == nil {
			err = c.SetValue(i, declared)
		}
		return explainNullValue(err, v, nil)
	}
	return c.SetValue(i, v)
}

func declaredAs(c *vec.Column, v value.Value) (value.Value, error) {
	switch from, to := vec.KindOf(v), c.Type.Kind; {
	case to == vec.Time && c.TimeFormat.Reads(v):
		t, err := c.TimeFormat.FromValue(v)
		return t.Value(), timeRemedy(err)
	case to == vec.Decimal && from == vec.String:
		d, err := parseDecimal(vec.Raw(v.Str()))
		return value.DecimalOf(d), err
	case to == vec.Decimal && from == vec.Int:
		return value.DecimalOf(decimal.FromInt(v.Int())), nil
	case to == vec.Float && from == vec.Int:
		const exact = 1 << 53
		if n := v.Int(); n < -exact || n > exact {
			return v, fmt.Errorf("%d has more digits than a float holds", n)
		}
		return value.FloatOf(float64(v.Int())), nil
	case to == vec.Int && v.IsInteger():
		return v, fmt.Errorf("%s is beyond the range of an int", v)
	default:
		return v, fmt.Errorf("expected %s, found %s", c.Type.Article(), vec.Type{Kind: from}.Article())
	}
}

func parseDecimal(text []byte) (decimal.Decimal, error) {
	d, err := decimal.Parse(vec.Text(text))
	switch {
	case errors.Is(err, decimal.ErrSyntax): // its message would repeat this one
		return d, fmt.Errorf("%s is not a decimal", clip(text))
	case err != nil:
		return d, fmt.Errorf("%s is beyond the range of a decimal: %w", clip(text), err)
	}
	return d, nil
}
