package csvscan

import (
	"errors"
	"strconv"
	"strings"
	"testing"
)

func TestCleanSpellsNumbersPlainly(t *testing.T) {
	const doubt = "?"
	for _, c := range []struct {
		kind                  Kind
		cell                  string
		unknown, point, comma string // by the dialect's decimal mark
	}{
		{Real, " 19,90 ", doubt, doubt, "19.90"},
		{Real, "19.90", "19.90", "19.90", doubt},
		{Real, "1,250", doubt, "1250", "1.250"},
		{Real, "1.250", doubt, "1.250", "1250"},
		{Real, "0,750", doubt, doubt, "0.750"},
		{Real, "1,250.5", "1250.5", "1250.5", doubt},
		{Real, "\u22121.234.567,5", doubt, doubt, "-1234567.5"},
		{Real, "1\u00a0250,5", doubt, doubt, "1250.5"},
		{Real, "12,34,567", "1234567", "1234567", doubt},
		{Real, "1,5E+03", doubt, doubt, "1.5E+03"},
		{Real, "1,2,3", "1,2,3", "1,2,3", "1,2,3"},
		{Real, "  ", "", "", ""},
		{Integer, "+1'000", "1000", "1000", "1000"},
		{Integer, "12.0", "12", "12", doubt},
		{Integer, "1,500", doubt, "1500", "1,500"},
		{Bool, " tRUE", "true", "true", "true"},
	} {
		for mark, want := range map[byte]string{0: c.unknown, '.': c.point, ',': c.comma} {
			plain, err := Dialect{Decimal: mark}.Clean(c.kind, []byte(c.cell), new([]byte))
			if _, ok := errors.AsType[*MarkError](err); ok {
				plain = []byte(doubt)
			}
			if string(plain) != want {
				t.Errorf("%q with the mark %q gives %q, want %q", c.cell, mark, plain, want)
			}
		}
	}
}

func TestUnknownMarkIsTheUsualOneOfTheSeparator(t *testing.T) {
	for sep, cells := range map[byte][2]string{0: {"3.5", "3,5"}, '\t': {"3.5", "1.250,50"}, ';': {"3,5", "3.5"}} {
		d := Dialect{Separator: sep}
		if plain, err := d.Number(nil, []byte(cells[0])); err != nil || string(plain) != "3.5" {
			t.Errorf("separator %q: %q gives %q, %v", sep, cells[0], plain, err)
		}
		plain, err := d.Number(nil, []byte(cells[1]))
		if _, ok := errors.AsType[*MarkError](err); !ok {
			t.Errorf("separator %q: %q gives %q, %v", sep, cells[1], plain, err)
		}
	}
}

// FuzzNumber checks that cleaning never changes the value of a plain number, nor the digits of any cell.
func FuzzNumber(f *testing.F) {
	for _, seed := range []string{"1,250.5", "-1e5", ".5", "1 000,5", "+", "1e"} {
		f.Add(seed)
	}
	onlyDigits := func(s string) string {
		return strings.Map(func(r rune) rune {
			if r < '0' || r > '9' {
				return -1
			}
			return r
		}, s)
	}
	f.Fuzz(func(t *testing.T, cell string) {
		for _, mark := range []byte{0, '.', ','} {
			plain, err := Dialect{Decimal: mark}.Number(nil, []byte(cell))
			if err == nil && onlyDigits(string(plain)) != onlyDigits(cell) {
				t.Fatalf("%q becomes %q", cell, plain)
			}
			want, wantErr := strconv.ParseFloat(cell, 64)
			if got, _ := strconv.ParseFloat(string(plain), 64); mark == '.' && wantErr == nil && got != want && want == want {
				t.Fatalf("%q becomes %q, %v", cell, plain, err)
			}
		}
	})
}

func TestHeaderPrefersTheExactName(t *testing.T) {
	h := NewHeader([]string{"ID", "id", " Order No ", "a", "a"})
	for name, want := range map[string]int{"ID": 0, "id": 1, "Id": Twice, "order_no": 2, "a": Twice, "b": Missing} {
		if got := h.Find(name); got != want {
			t.Errorf("%s: %d, want %d", name, got, want)
		}
	}
}
