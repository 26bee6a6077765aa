package httpsink

import (
	"errors"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/client/sinkport"
)

// choosy returns a service that takes at most three numbers at once, and answers invalid to a negative one. It is
// unavailable for the request with the number outage.
func choosy(t *testing.T, invalid, outage int) *service {
	s := serve(t)
	s.answer = func(n int, w http.ResponseWriter) bool {
		switch body := s.all[n-1].body; {
		case n == outage:
			w.WriteHeader(http.StatusServiceUnavailable)
		case strings.Count(body, ",") > 2:
			w.WriteHeader(http.StatusRequestEntityTooLarge)
		case strings.Contains(body, "-"):
			w.WriteHeader(invalid)
		default:
			return true
		}
		return false
	}
	return s
}

func TestPiecesAreTheSameAfterAnyInterruption(t *testing.T) {
	const requests = 7
	for outage := 1; outage <= requests; outage++ {
		for _, restarts := range []bool{false, true} {
			s := choosy(t, http.StatusConflict, outage)
			target := JSON[int](s.URL).RejectOn(http.StatusConflict)
			out := batchOf(t, target, 1, 1, -2, 3, 4, 5, 6)
			k := open(t, target, "")
			attempt := func() error {
				skipper, _ := sinkport.As[sinkport.Skipper](k)
				skipper.SkipRefused()
				return send(t, k, out)
			}
			if err := attempt(); batch.CodeOf(err) != batch.CodeUnavailable {
				t.Fatalf("outage %d: %v", outage, err)
			}
			if restarts {
				k = open(t, target, "")
			}
			skipped, ok := errors.AsType[*sinkport.SkippedError](attempt())
			if !ok || len(skipped.Refused) != 1 || skipped.Refused[0].Index != 1 {
				t.Fatalf("outage %d: skipped %+v", outage, skipped)
			}
			var got []string
			for _, r := range s.taken {
				got = append(got, strings.TrimPrefix(r.header.Get(KeyHeader), "orders.alerts.1.000000000000ab01")+r.body)
			}
			if !slices.Equal(got, []string{".1-1[1]", ".3-3[3]", ".4-6[4,5,6]"}) || !restarts && len(s.all) != requests+1 {
				t.Errorf("outage %d: the service has taken %q in %d requests", outage, got, len(s.all))
			}
		}
	}
}

func TestAnInvalidRowThatStopsTheRunIsNotSearchedFor(t *testing.T) {
	s := choosy(t, http.StatusUnprocessableEntity, 0)
	target := JSON[int](s.URL)
	err := send(t, open(t, target, ""), batchOf(t, target, 1, 1, -2))
	if batch.CodeOf(err) != batch.CodeBadRecord || len(s.all) != 1 {
		t.Errorf("got %v after %d requests", err, len(s.all))
	}
}

func TestOnlyStatusesAboutRowsCanReject(t *testing.T) {
	for status, valid := range map[int]bool{200: false, 400: true, 401: false, 404: true, 429: false, 500: false} {
		cfg := Config{URL: "http://127.0.0.1/", RejectOn: []int{status}}
		if err := cfg.Validate(); (err == nil) != valid {
			t.Errorf("%d: %v", status, err)
		}
	}
}
