package stamps

import (
	"slices"
	"testing"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/op/optest"
)

func delta(topic string, partition int32, timestamp int64, e Effect, row string) []byte {
	return append(AppendHead(nil, OriginOf(batch.Partition{Topic: topic, Number: partition}), timestamp, e), row...)
}

func TestWhichDeltasAreForwarded(t *testing.T) {
	for name, c := range map[string]struct {
		deltas [][]byte
		passes bool
	}{
		"older in the same partition": {[][]byte{delta("t", 0, 5, Sets, "row")}, true},
		"older in another partition":  {[][]byte{delta("t", 1, 9, Sets, "row")}, false},
		"equal in another partition":  {[][]byte{delta("t", 1, 10, Sets, "row")}, true},
		"older in another topic":      {[][]byte{delta("u", 1, 5, Sets, "row")}, false},
		"newer in another topic":      {[][]byte{delta("u", 0, 11, Sets, "row")}, true},
		"of a file":                   {[][]byte{delta("a.csv", 0, 0, Sets, "row")}, true},
		"spilled after a newer one":   {[][]byte{delta("t", 1, 11, Announces, ""), delta("t", 1, 0, Sets, "row")}, true},
		"spilled after an older one":  {[][]byte{delta("t", 1, 9, Announces, ""), delta("t", 1, 0, Sets, "row")}, false},
	} {
		k := optest.NewKey(t, new(operator))
		k.Run(0, [][]byte{delta("t", 0, 10, Sets, "stored")})
		var want []string
		if c.passes {
			want = []string{"emit row"}
		}
		if got := k.Run(0, c.deltas); !slices.Equal(got, want) {
			t.Errorf("%s: got %q, want %q", name, got, want)
		}
	}
}

func TestWhenAStampIsForgotten(t *testing.T) {
	const ms = time.Millisecond
	for name, c := range map[string]struct {
		effect    Effect
		ttl, read time.Duration
		stays     bool
	}{
		"a row":                    {Sets, 0, time.Hour, true},
		"a tombstone":              {Removes, 0, 10*ms - 1, true},
		"a tombstone that is past": {Removes, 0, 10 * ms, false},
		"a row within its TTL":     {Sets, 5 * ms, 15*ms - 1, true},
		"a row after its TTL":      {Sets, 5 * ms, 15 * ms, false},
	} {
		k := optest.NewKey(t, &operator{table: Table{TTL: c.ttl}})
		k.Run(0, [][]byte{delta("t", 0, 10, c.effect, "stored")})
		k.Run(int64(c.read), nil)
		if got := k.Run(0, [][]byte{delta("t", 1, 9, Sets, "older")}); (got == nil) != c.stays {
			t.Errorf("%s: an older record gives %q", name, got)
		}
	}
}
