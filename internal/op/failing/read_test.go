package failing

import (
	"context"
	"testing"

	"github.com/tridentd/tridentd/internal/base/pgerror"
)

// storedValue is a snapshot that has the same value for every key.
type storedValue string

func (v storedValue) Get(context.Context, string, []byte) ([]byte, bool, error) {
	return []byte(v), true, nil
}

func TestRowsWithAndWithoutACode(t *testing.T) {
	for stored, want := range map[storedValue]Error{
		"\x02\x05key 1\x05cause2201E":       {2, "key 1", "cause", pgerror.InvalidArgumentForLogarithm},
		"\x01\x05key 1\x10division by zero": {1, "key 1", "division by zero", pgerror.DivisionByZero},
	} {
		got, ok, err := Read(t.Context(), stored, "v")
		if !ok || *got != want {
			t.Errorf("%q: got %#v, %v; want %#v", stored, got, err, want)
		}
	}
}
