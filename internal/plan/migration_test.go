package plan

import "testing"

func TestRenamesAreReadBack(t *testing.T) {
	for _, want := range []Rename{
		{Old: "a", New: "b"}, {Kind: "source", Old: "a", New: "sales.Order Items"}, {Old: `"state:a=b"`, New: `s."=:"`},
	} {
		if got, err := ParseRename(want.String()); got != want || err != nil {
			t.Errorf("%s is read as %#v, %v", want, got, err)
		}
	}
	for _, text := range []string{"a", "a=", "=b", "sink:a=b", `"a=b"`} {
		if got, err := ParseRename(text); err == nil {
			t.Errorf("%s is read as %#v", text, got)
		}
	}
}
