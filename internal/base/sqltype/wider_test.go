package sqltype

import "testing"

func TestExceeds(t *testing.T) {
	for _, c := range []struct {
		a, b               string
		aExceeds, bExceeds bool
	}{
		{"int8", "int4", true, false},
		{"int8[]", "int2[]", true, false},
		{"int8[]", "int4", false, false},
		{"numeric(10,0)", "int4", true, false},
		{"int4", "numeric(9,0)", true, false},
		{"numeric(19,0)", "int8", true, false},
		{"numeric", "int8", true, false},
		{"numeric", "numeric(12,2)", true, false},
		{"numeric(12,4)", "numeric(12,2)", true, true},
		{"float8", "float4", true, false},
		{"float8", "int4", false, false},
		{"text", "text(5,0)", true, false},
		{"text(6,0)", "text(5,0)", true, false},
		{"text", "bpchar(5,0)", false, false},
		{"timestamp", "timestamp(6,3)", true, false},
		{"timestamptz", "timestamp(6,3)", false, false},
		{"enum:e:,a,b,", "enum:e:,a,", true, false},
		{"enum:e:,a,b,", "enum:e:,a,c,", true, true},
		{"uuid", "uuid", false, false},
	} {
		a, b := MustDecode(c.a), MustDecode(c.b)
		if a.Exceeds(b) != c.aExceeds || b.Exceeds(a) != c.bExceeds {
			t.Errorf("%s exceeds %s: %t, and the reverse: %t", c.a, c.b, a.Exceeds(b), b.Exceeds(a))
		}
	}
}

func TestSupersedes(t *testing.T) {
	for _, c := range []struct {
		actual, declared string
		want             bool
	}{
		{"int8", "int4", true},
		{"int4", "int8", false},
		{"numeric(12,0)", "int8", true},
		{"int4", "numeric", true},
		{"numeric(10,2)[]", "numeric(12,4)[]", true},
		{"numeric(10,2)", "numeric(12,2)", false},
		{"numeric(10,2)", "numeric", false},
		{"float4", "float8", true},
		{"bpchar(3,0)", "bpchar(5,0)", true},
		{"text(3,0)", "text(5,0)", false},
		{"uuid", "int4", false},
	} {
		if got := MustDecode(c.actual).Supersedes(MustDecode(c.declared)); got != c.want {
			t.Errorf("%s supersedes %s: %t", c.actual, c.declared, got)
		}
	}
}
