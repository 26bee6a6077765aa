package httpsink

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/client/sinkport"
	"github.com/tridentd/tridentd/sink"
)

type memoryLog struct {
	note    []byte
	earlier bool
	failure error
}

func (l *memoryLog) Load() ([]byte, error)    { return l.note, nil }
func (l *memoryLog) IsOfEarlierRelease() bool { return l.earlier }

func (l *memoryLog) Save(_ context.Context, note []byte) error {
	if l.failure == nil {
		l.note = note
	}
	return l.failure
}

// start opens a sink as a new process would, which takes the service to manage a number of rows.
func start[T any](t *testing.T, target Target[T], log *memoryLog, rows int64) sink.Sink {
	k := open(t, target, "")
	s, _ := sinkport.As[*sender](k)
	s.UseLog(log)
	s.SkipRefused()
	s.size.pace.Size = rows
	return k
}

func numbers(n int) []int {
	all := make([]int, n)
	for i := range all {
		all[i] = i
	}
	return all
}

// takenNumbers returns the rows that the service has applied, in order.
func takenNumbers(t *testing.T, s *service) (all []int) {
	for _, r := range s.taken {
		var rows []int
		if err := json.Unmarshal([]byte(r.body), &rows); err != nil {
			t.Fatal(err)
		}
		all = append(all, rows...)
	}
	return all
}

func TestARequestKeepsItsRowsAfterACrash(t *testing.T) {
	for lost := 1; lost <= 3; lost++ {
		s := serve(t)
		s.answer = func(n int, w http.ResponseWriter) bool {
			if n == lost { // the service applies it nevertheless
				w.WriteHeader(http.StatusGatewayTimeout)
			}
			return true
		}
		target := JSON[int](s.URL)
		out := batchOf(t, target, 1, numbers(10_000)...)
		log := new(memoryLog)
		if err := send(t, start(t, target, log, firstRows), out); batch.KindOf(err) != batch.Transient {
			t.Fatal(err)
		}
		if err := send(t, start(t, target, log, 1234), out); err != nil {
			t.Fatal(err)
		}
		if got := takenNumbers(t, s); !slices.Equal(got, numbers(10_000)) {
			t.Errorf("answer %d is lost: the service has %d rows", lost, len(got))
		}
		if len(s.all) != len(s.taken)+1 {
			t.Errorf("answer %d is lost: %d of %d requests were new", lost, len(s.taken), len(s.all))
		}
	}
}

func TestRefusedRowsAreFoundAgainAfterACrash(t *testing.T) {
	s := serve(t)
	isDown := true
	s.answer = func(n int, w http.ResponseWriter) bool {
		switch body := s.all[n-1].body; {
		case strings.Contains(body, "-"):
			w.WriteHeader(http.StatusUnprocessableEntity)
		case isDown && strings.Contains(body, "9999"):
			isDown = false
			w.WriteHeader(http.StatusServiceUnavailable)
		default:
			return true
		}
		return false
	}
	target := JSON[int](s.URL)
	values := numbers(10_000)
	values[7] = -1
	out := batchOf(t, target, 1, values...)
	log := new(memoryLog)
	if err := send(t, start(t, target, log, firstRows), out); batch.KindOf(err) != batch.Transient {
		t.Fatal(err)
	}
	skipped, ok := errors.AsType[*sinkport.SkippedError](send(t, start(t, target, log, 1234), out))
	if !ok || len(skipped.Refused) != 1 || skipped.Refused[0].Index != 7 {
		t.Fatalf("skipped %+v", skipped)
	}
	if got := takenNumbers(t, s); !slices.Equal(got, slices.Delete(values, 7, 8)) {
		t.Errorf("the service has %d rows", len(got))
	}
}

func TestMaxRowsCutsARecordedRequest(t *testing.T) {
	s := serve(t)
	s.answer = func(n int, w http.ResponseWriter) bool {
		fits := strings.Count(s.all[n-1].body, ",") < 100
		if !fits {
			w.WriteHeader(http.StatusGatewayTimeout)
		}
		return fits
	}
	target := JSON[int](s.URL)
	out := batchOf(t, target, 1, numbers(1500)...)
	log := new(memoryLog)
	if err := send(t, start(t, target, log, firstRows), out); err == nil || !strings.Contains(err.Error(), "100") {
		t.Fatalf("got %v, want an error that suggests 100 rows", err)
	}
	if err := send(t, start(t, target.MaxRows(100), log, firstRows), out); err != nil {
		t.Fatal(err)
	}
	if got := takenNumbers(t, s); !slices.Equal(got, numbers(1500)) {
		t.Errorf("the service has %d rows", len(got))
	}
}

func TestTheBatchOfAnEarlierReleaseIsCutAsItWas(t *testing.T) {
	for maxRows, want := range map[int][]string{0: {""}, 2000: {".1-2000", ".2001-3000"}} {
		s := serve(t)
		target := JSON[int](s.URL).MaxRows(maxRows)
		k := start(t, target, &memoryLog{earlier: true}, firstRows)
		if err := send(t, k, batchOf(t, target, 1, numbers(3000)...)); err != nil {
			t.Fatal(err)
		}
		var got []string
		for _, r := range s.all {
			got = append(got, strings.TrimPrefix(r.header.Get(KeyHeader), "orders.alerts.1.000000000000ab01"))
		}
		if !slices.Equal(got, want) {
			t.Errorf("the keys end in %q, want %q", got, want)
		}
	}
}

func TestOnlyASmallBatchIsSentWithoutARecord(t *testing.T) {
	s := serve(t)
	target := JSON[int](s.URL)
	log := &memoryLog{failure: errors.New("the disk is full")}
	k := start(t, target, log, firstRows)
	if err := send(t, k, batchOf(t, target, 1, numbers(firstRows)...)); err != nil {
		t.Fatal(err)
	}
	if err := send(t, k, batchOf(t, target, 2, numbers(firstRows+1)...)); !errors.Is(err, log.failure) || len(s.all) != 1 {
		t.Errorf("got %v after %d requests", err, len(s.all))
	}
}

func TestARequestThatIsPostponedIsRepeatedUnchanged(t *testing.T) {
	for _, status := range []int{http.StatusTooManyRequests, http.StatusRequestEntityTooLarge} {
		t.Run(http.StatusText(status), func(t *testing.T) {
			t.Parallel()
			s := serve(t)
			s.answer = func(n int, w http.ResponseWriter) bool {
				if n == 1 {
					w.Header().Set("Retry-After", "1")
					w.WriteHeader(status)
				}
				return n > 1
			}
			target := JSON[int](s.URL)
			if err := send(t, start(t, target, new(memoryLog), firstRows), batchOf(t, target, 1, 1, 2)); err != nil {
				t.Fatal(err)
			}
			if len(s.all) != 2 || s.all[1].body != "[1,2]" {
				t.Errorf("the requests are %v", s.all)
			}
		})
	}
}

func TestTheAnswerToARepeatedRequestShowsNoSpeed(t *testing.T) {
	for _, cause := range []string{"retry", "crash", "earlier release"} {
		s := serve(t)
		s.answer = func(n int, w http.ResponseWriter) bool {
			if n == 1 { // the service applies it nevertheless
				w.WriteHeader(http.StatusGatewayTimeout)
			}
			return true
		}
		target := JSON[int](s.URL)
		out := batchOf(t, target, 1, numbers(4000)...)
		log := &memoryLog{earlier: cause == "earlier release"}
		k := start(t, target, log, 4000)
		if err := send(t, k, out); batch.KindOf(err) != batch.Transient {
			t.Fatal(err)
		}
		if cause != "retry" {
			k = start(t, target, log, firstRows)
		}
		if err := send(t, k, out); err != nil {
			t.Fatal(err)
		}
		if sender, _ := sinkport.As[*sender](k); sender.size.rows() != firstRows {
			t.Errorf("%s: the next request has %d rows", cause, sender.size.rows())
		}
	}
}

func TestANoteDoesNotApplyToOtherOutputWithItsKey(t *testing.T) {
	for name, c := range map[string]struct {
		rows  int
		later time.Duration
	}{
		"planned again": {5000, time.Second},
		"fewer rows":    {1500, 0},
	} {
		log := new(memoryLog)
		before := JSON[int](serve(t).URL)
		if err := send(t, start(t, before, log, firstRows), batchOf(t, before, 1, numbers(5000)...)); err != nil {
			t.Fatal(err)
		}
		s := serve(t)
		target := JSON[int](s.URL)
		out := batchOf(t, target, 1, numbers(c.rows)...)
		out.Time = out.Time.Add(c.later)
		if err := send(t, start(t, target, log, firstRows), out); err != nil {
			t.Fatal(err)
		}
		if got := takenNumbers(t, s); !slices.Equal(got, numbers(c.rows)) {
			t.Errorf("%s: the service has %d rows", name, len(got))
		}
	}
}

func TestABatchThatIsPlannedAgainKeepsItsRequestsForTheSameService(t *testing.T) {
	s := serve(t)
	target := JSON[int](s.URL)
	out := batchOf(t, target, 1, numbers(5000)...)
	log := new(memoryLog)
	for _, rows := range []int64{firstRows, 1234} {
		if err := send(t, start(t, target, log, rows), out); err != nil {
			t.Fatal(err)
		}
		out.Time = out.Time.Add(time.Second)
	}
	if got := takenNumbers(t, s); !slices.Equal(got, numbers(5000)) {
		t.Errorf("the service has %d rows", len(got))
	}
}

func TestRequestsToASlowServiceGrowOnlyIfItsTimeIsOverhead(t *testing.T) {
	for name, c := range map[string]struct {
		overhead, perRow time.Duration
		least, most      int
	}{
		"time for each row": {0, 2900 * time.Microsecond, firstRows, firstRows},
		"overhead":          {2 * time.Second, 0, 20 * firstRows, 1000 * firstRows},
	} {
		size := newRequestSize()
		largest := 0
		for range 20 {
			rows := size.rows()
			largest = max(largest, rows)
			size.accepted(rows, c.overhead+time.Duration(rows)*c.perRow)
		}
		if largest > c.most || size.rows() < c.least {
			t.Errorf("%s: requests have had up to %d rows, and the next has %d", name, largest, size.rows())
		}
	}
}

func TestRequestsGrowUnderARateLimit(t *testing.T) {
	for _, status := range []int{http.StatusTooManyRequests, http.StatusServiceUnavailable} {
		t.Run(http.StatusText(status), func(t *testing.T) {
			t.Parallel()
			s := serve(t)
			s.answer = func(n int, w http.ResponseWriter) bool {
				if n == 1 {
					w.Header().Set("Retry-After", "1")
					w.WriteHeader(status)
				}
				return n > 1
			}
			target := JSON[int](s.URL)
			k := start(t, target, new(memoryLog), firstRows)
			if err := send(t, k, batchOf(t, target, 1, numbers(firstRows)...)); err != nil {
				t.Fatal(err)
			}
			if sender, _ := sinkport.As[*sender](k); sender.size.rows() <= firstRows {
				t.Errorf("the next request has %d rows", sender.size.rows())
			}
		})
	}
}
