package sqlexpr

import (
	cryptorand "crypto/rand"
	"encoding/hex"
	"math/rand/v2"
	"time"

	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
)

// volatileCall returns a call of a function without arguments whose result differs from call to call. Only ad hoc
// queries have these, because a pipeline must compute the same rows when it is replayed.
func (b *Binder) volatileCall(name string) (_ sqlfunc.Value, ok bool) {
	f, ok := volatileFunctions[name]
	if !ok || !b.AdHoc {
		return sqlfunc.Value{}, false
	}
	return sqlfunc.VolatileClosure(name, f.result, nil, f.run), true
}

var volatileFunctions = map[string]struct {
	result sqlfunc.Type
	run    func([]value.Value) (value.Value, error)
}{
	"random":          {sqlfunc.Float8, randomFraction},
	"gen_random_uuid": {sqlfunc.UUID, randomUUID},
	"clock_timestamp": {sqlfunc.Timestamptz, clockTimestamp},
}

func randomFraction([]value.Value) (value.Value, error) {
	return value.FloatOf(rand.Float64()), nil // clock: only ad hoc queries call it
}

func randomUUID([]value.Value) (value.Value, error) {
	var id [16]byte
	cryptorand.Read(id[:]) // clock: only ad hoc queries call it

	id[6] = id[6]&0x0f | 0x40 // version 4
	id[8] = id[8]&0x3f | 0x80 // the variant of RFC 9562
	return sqlfunc.ParseText(hex.EncodeToString(id[:]), sqlfunc.UUID)
}

func clockTimestamp([]value.Value) (value.Value, error) {
	return value.FromTime(time.Now().Truncate(time.Microsecond)) // clock: only ad hoc queries call it
}
