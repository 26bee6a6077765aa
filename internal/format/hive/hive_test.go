package hive

import (
	"slices"
	"testing"
)

func TestColumnsOf(t *testing.T) {
	for file, want := range map[string]Columns{
		"lake/a=1.csv":                  nil,
		"/=1/a=/b=x=y/part":             {{"a", ""}, {"b", "x=y"}},
		"at=2026-03-01 10%3A00/part":    {{"at", "2026-03-01 10:00"}},
		"a%20b=K%C3%B6ln+5%/c=%zz%2F/p": {{"a b", "Köln+5%"}, {"c", "%zz/"}},
	} {
		if got := ColumnsOf(file); !slices.Equal(got, want) {
			t.Errorf("%s: %q, want %q", file, got, want)
		}
	}
	if got := ColumnsOf("day=1/Day=2/part").Find("day").Value; got != "2" {
		t.Errorf("the innermost day is %s", got)
	}
}
