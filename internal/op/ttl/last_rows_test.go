package ttl

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"testing"

	"github.com/tridentd/tridentd/internal/base/spill/spilltest"
)

func TestSpilledRowsAreTheLastOfEachKeyWithTheLatestTime(t *testing.T) {
	type row struct {
		at    int64
		delta string
	}
	space, r := spilltest.Space(t, 16<<10), rand.New(rand.NewPCG(1, 2))
	var s SpilledRows
	got, want := map[string]row{}, map[string]row{}
	for i := range 2000 {
		key, at := fmt.Sprint(r.IntN(300)), r.Int64N(1000)-900
		s.Add(space, []byte(key), at, fmt.Append(nil, i))
		if was, ok := want[key]; ok {
			at = max(at, was.at)
		}
		want[key] = row{at, fmt.Sprint(i)}
	}
	err := s.Send(func(key []byte, at int64, delta []byte) error {
		if _, twice := got[string(key)]; twice {
			t.Errorf("key %s is sent twice", key)
		}
		got[string(key)] = row{at, string(delta)}
		return nil
	})
	if err != nil || !maps.Equal(got, want) || !s.Empty() {
		t.Errorf("%v\n got %v\nwant %v", err, got, want)
	}
}
