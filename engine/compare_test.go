package engine_test

import (
	"slices"
	"testing"

	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/engine/enginetest"
)

func TestComparisonsBlameTheBadValue(t *testing.T) {
	for name, c := range map[string]struct {
		op   func(engine.Stream[string], func(string) byte) engine.Stream[string]
		want []string
	}{
		"min":  {engine.BatchMinBy[byte, string], []string{"a"}},
		"max":  {engine.BatchMaxBy[byte, string], []string{"b"}},
		"sort": {engine.BatchSortBy[byte, string], []string{"a", "b"}},
	} {
		for bad := range 3 {
			p := engine.New("test", engine.OnBadRecord(engine.Skip))
			enginetest.Watch(c.op(source(p, "lines"), func(s string) byte { return s[0] }), "out")
			r := enginetest.Run(t, p, enginetest.Input{"lines": slices.Insert([]string{"b", "a"}, bad, "")})
			got, away := enginetest.Rows[string](r, "out", 1), r.Rejected()
			if !slices.Equal(got, c.want) || len(away) != 1 || away[0].Source != "lines" || away[0].Offset != int64(bad) {
				t.Errorf("%s, bad at %d: %q, turned away %+v", name, bad, got, away)
			}
		}
	}
}
