package value_test

import (
	"testing"

	"pgregory.net/rapid"

	"github.com/tridentd/tridentd/internal/base/value"
)

func TestSkipBinaryFindsTheEndOfAValue(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		encoded := value.AppendBinary(nil, anyValue.Draw(t, "value"))
		for n := range encoded {
			if _, err := value.SkipBinary(encoded[:n]); err == nil {
				t.Fatalf("%x is accepted without its end %x", encoded[:n], encoded[n:])
			}
		}
		want := texts.Draw(t, "rest")
		if rest, err := value.SkipBinary(append(encoded, want...)); err != nil || string(rest) != want {
			t.Fatalf("after %x: %q, %v; want %q", encoded, rest, err, want)
		}
	})
}
