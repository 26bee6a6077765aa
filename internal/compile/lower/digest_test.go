package lower

import (
	"bytes"
	"encoding/json"
	"testing"
)

func TestDigestsHashJSON(t *testing.T) {
	parts := []any{-1, digest("0a"), "", "é\u2028", []any(nil), []any{}, []any{1, "a"}, []digest(nil), []bool{true}}
	for c := range 256 {
		parts = append(parts, string([]byte{'a', byte(c)}))
	}
	want, err := json.Marshal(parts)
	if got := appendList(nil, parts); err != nil || !bytes.Equal(got, want) {
		t.Errorf("got %s; want %s, %v", got, want, err)
	}
}
