package query

import (
	"testing"

	"github.com/tridentd/tridentd/state"
)

func TestMatchFindsAColumnWithAnEqualsSign(t *testing.T) {
	key := []state.Column{{Name: "a=b", Type: "int"}, {Name: "a", Type: "string"}}
	for condition, column := range map[string]int{"a=b=1": 0, "a=b": 1, "a=c=1": 1} {
		s := Selection{keyReader: keyReader{schema: state.Schema{Key: key}}}
		if err := s.Match(condition); err != nil || s.matches[0].column != column {
			t.Errorf("%s: %+v, %v; want column %d", condition, s.matches, err, column)
		}
	}
}
