package decode

import (
	"bytes"
	"fmt"
	"testing"

	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/catalog"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
)

func TestTheShortcutReadsLikeTheGeneralParser(t *testing.T) {
	limited := func(t sqlfunc.Type, precision, scale int) sqlfunc.Type {
		t.Precision, t.Scale = precision, scale
		return t
	}
	texts := []string{
		"", "0", "-7", "32768", "2147483648", "9223372036854775808", "1.50", "1.505", "99.995", "NaN", "abc", "äöü", "abc  ",
		"abcd", "\xff", "2024-02-29", "2023-02-29", "0001-01-01", "infinity", "2024-01-02 03:04:05.678+00", "1970-01-01",
	}
	for _, typ := range []sqlfunc.Type{
		sqlfunc.Int2, sqlfunc.Int4, sqlfunc.Int8, sqlfunc.Numeric, limited(sqlfunc.Numeric, 4, 2), sqlfunc.Text,
		limited(sqlfunc.Text, 3, 0), sqlfunc.Date, sqlfunc.Timestamptz, limited(sqlfunc.Timestamptz, 1, 1),
	} {
		field := catalog.Target{Type: typ.Decoded(), Column: new(vec.Column), SQL: &catalog.SQLColumn{Type: typ, Stored: true}}
		general := generalParser(field, new(vec.Arena), true)
		direct := len(texts)
		short := withShortcut(field, func(text []byte) (value.Value, error) {
			direct--
			return general(text)
		})
		for _, text := range texts {
			got, gotErr := short([]byte(text))
			stored := value.AppendBinary(nil, got)
			want, wantErr := general([]byte(text))
			if !bytes.Equal(stored, value.AppendBinary(nil, want)) || fmt.Sprint(gotErr) != fmt.Sprint(wantErr) {
				t.Errorf("%q as %s: got %v (%v), want %v (%v)", text, typ, got, gotErr, want, wantErr)
			}
		}
		if direct == 0 {
			t.Errorf("no value of type %s takes the shortcut", typ)
		}
	}
}
