package httpsink

import (
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/client/sinkport"
)

// limited returns a service that refuses bodies of more than 1,000 bytes. It applies the request with the number
// lost, but answers it with a timeout.
func limited(t *testing.T, lost int) *service {
	s := serve(t)
	s.answer = func(n int, w http.ResponseWriter) bool {
		if len(s.all[n-1].body) > 1000 {
			w.WriteHeader(http.StatusRequestEntityTooLarge)
			return false
		}
		if n == lost {
			w.WriteHeader(http.StatusGatewayTimeout)
		}
		return true
	}
	return s
}

// sixDigits returns n consecutive numbers of the same length.
func sixDigits(n int) []int { return numbers(100_000 + n)[100_000:] }

func TestRequestsStayBelowASizeThatWasRefused(t *testing.T) {
	for _, c := range []struct{ batchRows, maxRows int }{{6000, 0}, {600, 0}, {6000, 500}} {
		s := limited(t, 0)
		target := JSON[int](s.URL).MaxRows(c.maxRows)
		k := start(t, target, new(memoryLog), firstRows)
		values := sixDigits(12_000)
		for i, rows := range slices.Collect(slices.Chunk(values, c.batchRows)) {
			if err := send(t, k, batchOf(t, target, batch.Txid(i+1), rows...)); err != nil {
				t.Fatal(err)
			}
		}
		if got := takenNumbers(t, s); !slices.Equal(got, values) {
			t.Errorf("%+v: the service has %d rows", c, len(got))
		}
		// Halving 1,000 rows three times takes 7 refusals, and a request can then have 125 rows.
		if refused := len(s.all) - len(s.taken); refused > 7 || len(s.taken) > 200 {
			t.Errorf("%+v: %d requests were accepted, and %d refused", c, len(s.taken), refused)
		}
	}
}

func TestCutsForASizeLimitAreRepeated(t *testing.T) {
	values := sixDigits(1400)
	for _, maxRows := range []int{0, 300} {
		for lost := range 24 {
			t.Run(fmt.Sprintf("max_rows %d, answer %d lost", maxRows, lost), func(t *testing.T) {
				s := limited(t, lost)
				target := JSON[int](s.URL).MaxRows(maxRows)
				log := new(memoryLog)
				k := start(t, target, log, firstRows)
				for i, rows := range [][]int{values[:701], values[701:]} {
					out := batchOf(t, target, batch.Txid(i+1), rows...)
					if send(t, k, out) != nil { // the process dies; otherwise it sends the batch twice
						k = start(t, target, log, firstRows)
					}
					if err := send(t, k, out); err != nil && batch.KindOf(err) != batch.Transient {
						t.Fatal(err)
					}
					if err := send(t, k, out); err != nil && send(t, k, out) != nil {
						t.Fatal(err)
					}
				}
				if got := takenNumbers(t, s); !slices.Equal(got, values) {
					t.Errorf("the service has %d rows", len(got))
				}
			})
		}
	}
}

func TestARowThatIsTooLargeDoesNotShrinkLaterRequests(t *testing.T) {
	s := serve(t)
	s.answer = func(n int, w http.ResponseWriter) bool {
		fits := !strings.Contains(s.all[n-1].body, "-")
		if !fits {
			w.WriteHeader(http.StatusRequestEntityTooLarge)
		}
		return fits
	}
	target := JSON[int](s.URL)
	k := start(t, target, new(memoryLog), firstRows)
	if _, ok := errors.AsType[*sinkport.SkippedError](send(t, k, batchOf(t, target, 1, 1, 2, -3, 4))); !ok {
		t.Fatal("the row was not refused")
	}
	before := len(s.all)
	if err := send(t, k, batchOf(t, target, 2, numbers(firstRows)...)); err != nil || len(s.all) != before+1 {
		t.Errorf("the next batch took %d requests, %v", len(s.all)-before, err)
	}
}

func TestARowThatIsTooLargeDoesNotEraseTheLimit(t *testing.T) {
	for name, large := range map[string]string{
		"sent alone":       strings.Repeat("x", 2000),
		"found by halving": "forbidden",
	} {
		t.Run(name, func(t *testing.T) {
			s := serve(t)
			s.answer = func(n int, w http.ResponseWriter) bool {
				body := s.all[n-1].body
				fits := len(body) <= 1000 && !strings.Contains(body, large)
				if !fits {
					w.WriteHeader(http.StatusRequestEntityTooLarge)
				}
				return fits
			}
			target := JSON[string](s.URL)
			k := start(t, target, new(memoryLog), firstRows)
			rows := slices.Repeat([]string{"small"}, 500)
			if err := send(t, k, batchOf(t, target, 1, rows...)); err != nil {
				t.Fatal(err)
			}
			if _, ok := errors.AsType[*sinkport.SkippedError](send(t, k, batchOf(t, target, 2, "a", large, "b"))); !ok {
				t.Fatal("the row was not refused")
			}
			before := len(s.all) - len(s.taken)
			err := send(t, k, batchOf(t, target, 3, rows...))
			if refused := len(s.all) - len(s.taken) - before; err != nil || refused > 0 {
				t.Errorf("%d requests of the next batch were refused, %v", refused, err)
			}
		})
	}
}
