package timefmt

import (
	"testing"

	"github.com/tridentd/tridentd/internal/base/value"
)

func TestRecentAgreesWithParse(t *testing.T) {
	for usual, quick := range map[string]bool{
		"2026-02-28T23:59:59.123456789Z": true,
		"1969-12-31T00:00:00Z":           true,
		"2024-02-29T10:20:30.5Z":         true,
		"2262-04-11T23:47:16Z":           false,
		"1677-09-21T00:12:44Z":           false,
	} {
		var r Recent
		compare := func(text []byte) {
			if _, ok := r.Parse([]byte(usual)); ok != quick {
				t.Fatalf("%s: ok is %v", usual, ok)
			}
			got, ok := r.Parse(text)
			if !ok {
				return
			}
			if want, err := new(Format).Parse(text); err != nil || want != (value.Instant{Nanos: got}) {
				t.Fatalf("%q: %d; want %v, %v", text, got, want, err)
			}
		}
		for i := range len(usual) {
			text := []byte(usual)
			compare([]byte(usual[:i] + "Z"))
			for c := range 256 {
				text[i] = byte(c)
				compare(text)
			}
		}
	}
}
