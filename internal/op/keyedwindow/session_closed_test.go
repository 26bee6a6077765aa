package keyedwindow

import (
	"fmt"
	"slices"
	"testing"

	"github.com/tridentd/tridentd/internal/op/optest"
)

func TestAValueBeforeTheEndOfAClosedSessionIsLate(t *testing.T) {
	const (
		gap     = 10
		forever = 1e9
	)
	// The last closed session is from 0 to 10. The watermark is at 19, and a session is open from 12.
	for name, c := range map[string]struct {
		at, retention int64
		isLate        bool
	}{
		"at its start":                  {0, forever, true},
		"before its start":              {-1, forever, true},
		"before its end":                {9, forever, true},
		"at its end":                    {10, forever, false},
		"before the end of a forgotten": {9, 2, true},
		"at the end of a forgotten":     {10, 2, false},
	} {
		for _, closed := range []int64{1, 2 * maxClosedSessions} {
			t.Run(fmt.Sprintf("%s, of %d", name, closed), func(t *testing.T) {
				op := &Session{Aggregate: lists, Gap: gap, Retention: c.retention, SendLate: true}
				k := optest.NewKey(t, op)
				value := func(at int64) []byte {
					return AppendDelta(nil, &Delta{Time: at, Cells: []byte("x"), Origin: &Origin{}})
				}
				var earlier [][]byte
				for i := range closed {
					earlier = append(earlier, value(-2*gap*i))
				}
				k.Run(-forever, earlier)
				k.Run(19, nil)
				k.Run(19, [][]byte{value(12)})

				out := k.Run(19, [][]byte{value(c.at)})
				late := "emit " + string(AppendRow(nil, Row{Kind: Late, Start: c.at}))
				if len(out) == 0 || slices.Contains(out, late) != c.isLate {
					t.Errorf("got %q; want a late value: %t", out, c.isLate)
				}
			})
		}
	}
}
