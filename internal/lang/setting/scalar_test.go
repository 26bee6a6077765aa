package setting

import (
	"testing"
	"time"
)

func TestADurationCannotBeNegative(t *testing.T) {
	for _, in := range []string{"-1s", "-1d"} {
		if got, err := ParseDuration(in); err == nil {
			t.Errorf("%q is taken for %s", in, got)
		}
	}
}

func TestSizes(t *testing.T) {
	for in, want := range map[string]int64{"64MiB": 64 << 20, "1 GiB": 1 << 30, "10": 10, "5kB": 5000, "5KB": 5000, "7B": 7} {
		if got, err := parseSize(in); err != nil || got != want {
			t.Errorf("%s: %d, %v", in, got, err)
		}
	}
	for _, in := range []string{"", "MiB", "-1", "1.5MiB", "9999999999999GiB", "1TB"} {
		if got, err := parseSize(in); err == nil {
			t.Errorf("%q is taken for %d", in, got)
		}
	}
}

func TestAValueBelowTheMinimumNamesIt(t *testing.T) {
	for _, c := range []struct {
		field      Field
		text, want string
	}{
		{Field{Kind: Size, Min: 64 << 20}, "16MiB", "it must be at least 64 MiB"},
		{Field{Kind: Size, Min: 500}, "100", "it must be at least 500 B"},
		{Field{Kind: Size, Min: 1}, "0", "it must be more than 0"},
		{Field{Kind: Duration, Min: int64(time.Second)}, "5ms", "it must be at least 1s"},
	} {
		if err := parseScalar(&Node{Field: &c.field, Text: c.text}); err == nil || err.Error() != c.want {
			t.Errorf("%s: got %v, want %s", c.text, err, c.want)
		}
	}
}

func TestBooleans(t *testing.T) {
	for want, spellings := range map[string][]string{
		"true":  {"true", "True", "TRUE", "yes", "Yes", "Y", "on", "ON"},
		"false": {"false", "False", "FALSE", "no", "NO", "n", "off", "Off"},
	} {
		for _, text := range spellings {
			n := Node{Field: &Field{Kind: Bool}, Text: text}
			if err := parseScalar(&n); err != nil || n.Text != want || n.Bool != (want == "true") {
				t.Errorf("%s: %s, %t, %v", text, n.Text, n.Bool, err)
			}
		}
	}
	for _, text := range []string{"", "maybe", "2", "ture"} {
		if got, err := ParseBool(text); err == nil {
			t.Errorf("%q is taken for %t", text, got)
		}
	}
}
