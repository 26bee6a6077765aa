package decode

import (
	"bytes"
	"encoding/base64"
	"errors"
	"fmt"
	"math"
	"strconv"
	"unicode/utf8"

	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/format/jsonscan"
	"github.com/tridentd/tridentd/internal/format/jsonvalue"
)

// clip quotes a text for an error, and shortens it if it is long.
func clip(text []byte) string {
	const most = 40
	if len(text) > most {
		return strconv.Quote(string(text[:most])) + "…"
	}
	return strconv.Quote(string(text))
}

// SetText parses text as a value of the column's type, and stores it in row i. The column may keep a reference to text.
func SetText(c *vec.Column, i int, text []byte) error {
	switch c.Type.Kind {
	case vec.String:
		if !utf8.Valid(text) {
			return notUTF8(text)
		}
		c.Str[i] = text
	case vec.Bytes:
		c.Str[i] = text
	case vec.Int:
		n, ok := jsonscan.ParseInt(text)
		if !ok {
			return notInteger(text)
		}
		c.Int[i] = n
	case vec.Float:
		f, err := parseFloat(text)
		if err != nil {
			return err
		}
		c.Float[i] = f
	case vec.Bool:
		switch string(text) {
		case "true", "True", "TRUE", "1":
			c.Bool[i] = true
		case "false", "False", "FALSE", "0":
			c.Bool[i] = false
		default:
			return fmt.Errorf("%s is neither true nor false", clip(text))
		}
	case vec.Decimal:
		d, err := parseDecimal(text)
		if err != nil {
			return err
		}
		c.Dec[i] = d
	case vec.Time:
		t, err := c.TimeFormat.Parse(text)
		if err != nil {
			return timeRemedy(err)
		}
		c.SetInstant(i, t)
	case vec.Any:
		return errors.New("the semantics of the batch cannot read text as jsonb or as an array")
	case vec.Null, vec.List, vec.Object:
		panic("decode: a text for a column of type " + c.Type.String())
	}
	return nil
}

func notUTF8(text []byte) error { return fmt.Errorf("%s is not UTF-8", clip(text)) }

func notInteger(text []byte) error {
	digits := bytes.TrimPrefix(text, []byte("-"))
	if len(digits) > 0 && len(bytes.Trim(digits, "0123456789")) == 0 {
		return fmt.Errorf("%s is beyond the range of an int", clip(text))
	}
	return fmt.Errorf("%s is not an int", clip(text))
}

// parseFloat accepts finite numbers in decimal notation, NaN and the infinities.
func parseFloat(text []byte) (float64, error) {
	switch string(text) {
	case "NaN":
		return math.NaN(), nil
	case "Inf", "+Inf", "Infinity":
		return math.Inf(1), nil
	case "-Inf", "-Infinity":
		return math.Inf(-1), nil
	}
	if len(bytes.Trim(text, "0123456789+-.eE")) == 0 {
		f, err := strconv.ParseFloat(vec.Text(text), 64)
		if err == nil {
			return f, nil
		}
		if errors.Is(err, strconv.ErrRange) {
			return 0, fmt.Errorf("%s is beyond the range of a float", clip(text))
		}
	}
	return 0, fmt.Errorf("%s is not a number", clip(text))
}

// jsonMemory is where a decoder allocates the values that cannot point into the document.
type jsonMemory struct {
	*vec.Arena
	json jsonvalue.Decoder
}

// setJSON stores a field of a JSON document in row i of a column.
func setJSON(c *vec.Column, i int, f *jsonscan.Field, mem *jsonMemory) error {
	switch f.Kind {
	case jsonscan.Missing, jsonscan.Null:
		c.SetNull(i)
		return nil
	}
	switch c.Type.Kind {
	case vec.String:
		if f.Kind != jsonscan.String {
			return due(f, "a string")
		}
		s, err := jsonvalue.Text(f, mem.Arena)
		c.Str[i] = s
		return err
	case vec.Int:
		switch f.Kind {
		case jsonscan.Number:
			n, ok := jsonscan.ParseInt(f.Raw)
			if !ok {
				return notInteger(f.Raw)
			}
			c.Int[i] = n
			return nil
		case jsonscan.Float:
			return fmt.Errorf("%s is written with a fraction or an exponent, an int is due", clip(f.Raw))
		}
		return due(f, "an int")
	case vec.Any:
		v, err := mem.json.Field(f, mem.Arena)
		if err != nil {
			return err
		}
		c.Any[i] = v
		return nil
	case vec.Float:
		switch f.Kind {
		case jsonscan.Number, jsonscan.Float:
			return SetText(c, i, f.Raw)
		case jsonscan.String: // what JSON has no number for
			switch string(f.Raw) {
			case "NaN", "Inf", "+Inf", "-Inf":
				return SetText(c, i, f.Raw)
			}
		}
		return due(f, "a number")
	case vec.Bool:
		if f.Kind != jsonscan.True && f.Kind != jsonscan.False {
			return due(f, "true or false")
		}
		c.Bool[i] = f.Kind == jsonscan.True
		return nil
	case vec.Decimal:
		switch f.Kind {
		case jsonscan.Number, jsonscan.Float:
			return SetText(c, i, f.Raw)
		case jsonscan.String:
			s, err := jsonvalue.Text(f, mem.Arena)
			if err != nil {
				return err
			}
			return SetText(c, i, s)
		}
		return due(f, "a number or a string with one")
	case vec.Time:
		switch f.Kind {
		case jsonscan.Number:
			if n, ok := jsonscan.ParseInt(f.Raw); ok {
				t, err := c.TimeFormat.FromInt(n)
				c.SetInstant(i, t)
				return timeRemedy(err)
			}
			return SetText(c, i, f.Raw)
		case jsonscan.Float:
			return SetText(c, i, f.Raw)
		case jsonscan.String:
			s, err := jsonvalue.Text(f, mem.Arena)
			if err != nil {
				return err
			}
			return SetText(c, i, s)
		}
		return due(f, "a time")
	case vec.Bytes:
		if f.Kind != jsonscan.String {
			return due(f, "a string in base64")
		}
		s, err := jsonvalue.Text(f, mem.Arena)
		if err != nil {
			return err
		}
		b := mem.Alloc(base64.StdEncoding.DecodedLen(len(s)))
		n, err := base64.StdEncoding.Strict().Decode(b, s)
		if err != nil {
			return fmt.Errorf("%s is not base64", clip(s))
		}
		c.Str[i] = b[:n:n]
		return nil
	case vec.Null, vec.List:
	}
	panic("decode: a JSON field for a column of type " + c.Type.String())
}

func due(f *jsonscan.Field, want string) error { return fmt.Errorf("%s where %s is due", f.Kind, want) }
