package httpsink

import (
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/test/testenv"
	"github.com/tridentd/tridentd/sink/sinktest"
)

// gatewayLimit is the time after which a slow service answers a request with 504.
const gatewayLimit = 3 * time.Second

// SlowDown implements sinktest.Slow.
func (p *place) SlowDown(perRow time.Duration) error {
	p.answer = func(n int, w http.ResponseWriter) bool {
		needed := perRow * time.Duration(strings.Count(p.all[n-1].body, "\n"))
		time.Sleep(min(needed, gatewayLimit))
		if needed > gatewayLimit {
			w.WriteHeader(http.StatusGatewayTimeout)
		}
		return needed <= gatewayLimit
	}
	return nil
}

func TestConformanceOfASlowService(t *testing.T) {
	t.Parallel()
	rows, perRow := 3000, 100*time.Microsecond
	if testenv.Full() {
		rows, perRow = 60_000, time.Millisecond
	}
	for _, maxRows := range []int{0, 500} {
		t.Run("", func(t *testing.T) {
			t.Parallel()
			sinktest.Run(t, func(t *testing.T) sinktest.Target {
				s := serve(t)
				return &place{s, Config{Pipeline: "p", Sink: "s", URL: s.URL, Body: Lines, MaxRows: maxRows}}
			}, sinktest.ValuesOnly(), sinktest.Backlog(rows, perRow), sinktest.LargeBatch(rows, perRow))
		})
	}
}

func TestARequestThatTimesOutIsNeverCut(t *testing.T) {
	s := serve(t)
	s.answer = func(n int, w http.ResponseWriter) bool {
		fits := strings.Count(s.all[n-1].body, ",") < 2
		if !fits {
			w.WriteHeader(http.StatusGatewayTimeout)
		}
		return fits
	}
	target := JSON[int](s.URL)
	out := batchOf(t, target, 1, 1, 2, 3, 4, 5)
	k := open(t, target, "")
	for range 3 {
		err := send(t, k, out)
		if batch.KindOf(err) != batch.Transient || !strings.Contains(err.Error(), "new idempotency keys") {
			t.Fatalf("got %v, want a transient error that says what may be repeated", err)
		}
	}
	if err := send(t, open(t, target.MaxRows(2), ""), out); err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, r := range s.all {
		got = append(got, strings.TrimPrefix(r.header.Get(KeyHeader), "orders.alerts.1.000000000000ab01")+r.body)
	}
	const whole = "[1,2,3,4,5]"
	if want := []string{whole, whole, whole, ".1-2[1,2]", ".3-4[3,4]", ".5-5[5]"}; !slices.Equal(got, want) {
		t.Errorf("the requests are %q, want %q", got, want)
	}
}
