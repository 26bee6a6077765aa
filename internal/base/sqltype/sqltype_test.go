package sqltype

import "testing"

// Released plans hold these texts.
func TestStoredForms(t *testing.T) {
	bits := Opaque("bit")
	bits.Precision = 3
	for text, typ := range map[string]Type{
		"int4":                       Int4,
		"numeric":                    Numeric,
		"numeric(0,0)":               {Kind: Numeric.Kind},
		"numeric(12,2)[]":            {Kind: Numeric.Kind, Array: true, Precision: 12, Scale: 2},
		"opaque:bit(3,0)":            bits,
		"opaque:box%5B%5D":           Opaque("box[]"),
		"enum:mood:,sad,happy,[]":    Enum("mood", []string{"sad", "happy"}).ArrayOf(),
		"enum:none:,":                Enum("none", nil),
		"enum:a%3Ab:,,x%2C+%28y%29,": Enum("a:b", []string{"", "x, (y)"}),
	} {
		if got := typ.Encode(); got != text {
			t.Errorf("%s is stored as %s, want %s", typ, got, text)
		}
		if got := MustDecode(text); got != typ {
			t.Errorf("%s is read as %s", text, got.Encode())
		}
	}
}

func TestTypesWithOtherDefinitionsDiffer(t *testing.T) {
	all := []Type{
		Enum("a", []string{"x", "y"}), Enum("a", []string{"y", "x"}), Enum("a", []string{"x,y"}),
		Enum("b", []string{"x", "y"}), Enum("a", nil), Opaque("a"), Opaque("oid"), OID, Enum("text", nil), Text,
	}
	for i, a := range all {
		for j, b := range all {
			if same := i == j; (a == b) != same || a.Is(b) != same || Widens(a, b) != same {
				t.Errorf("%s and %s: want the same type to be %t", a.Encode(), b.Encode(), same)
			}
		}
	}
}

func TestAlteringAnEnumLeavesOtherTypesAlone(t *testing.T) {
	old := Enum("mood", []string{"sad", "ok"})
	labels := old.Labels()
	labels[1] = "glad"
	changed := Enum("mood", labels)
	if old.Labels()[1] != "ok" || old.Position("glad") != -1 || changed.Position("glad") != 1 {
		t.Errorf("the labels are %q and %q", old.Labels(), changed.Labels())
	}
	other := Enum("other", old.Labels())
	for before, want := range map[Type]Type{old.ArrayOf(): changed.ArrayOf(), other: other, Text: Text} {
		if got := before.Redefined(old, changed); got != want {
			t.Errorf("%s has become %s", before.Encode(), got.Encode())
		}
	}
}
