package value

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/tridentd/tridentd/decimal"
)

func TestNearestFloatAgreesWithExactArithmetic(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	for range 5000 {
		d, err := decimal.Parse(fmt.Sprintf("%de%d", int64(rng.Uint64())>>rng.IntN(64), rng.IntN(49)-24))
		if err != nil {
			t.Fatal(err)
		}
		want := d.Float64()
		wantSide := compareNumbers(DecimalOf(d), FloatOf(want))
		if f, side := nearestFloat(d); f != want || side != wantSide {
			t.Errorf("%v: got %v and %d, want %v and %d", d, f, side, want, wantSide)
		}
	}
}
