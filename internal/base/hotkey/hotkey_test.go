package hotkey

import (
	"math"
	"math/rand/v2"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/tridentd/tridentd/internal/base/value"
)

// tolerance is six standard errors of an estimate.
const tolerance = 0.1

// stream passes the batches of one exchange through two tasks to a tally.
type stream struct {
	now      time.Time
	samplers [2]*Sampler
	tally    Tally
	samples  int
	exact    map[int64]int
}

func newStream() *stream {
	pace := NewPace([]bool{true, false})
	return &stream{
		now: time.Unix(1_800_000_000, 0), samplers: [2]*Sampler{pace.NewSampler(), pace.NewSampler()}, exact: map[int64]int{},
	}
}

// send commits rows in batches of a size. keyOf gets the number of each row.
func (s *stream) send(rows, size int, keyOf func(n int) int64) {
	var key []byte
	for first := 0; first < rows; first += size {
		sampler := s.samplers[first/size%2]
		sampler.Begin(s.now)
		for n := first; n < min(first+size, rows); n++ {
			k := keyOf(n)
			s.exact[min(k, firstRare)]++
			key = value.AppendKeyInt(key[:0], k)
			sampler.Row(0, key)
		}
		s.commit(sampler)
	}
}

func (s *stream) commit(sampler *Sampler) {
	samples := sampler.Finish()
	for range samples.all() {
		s.samples++
	}
	s.tally.Add(s.now, samples)
}

func (s *stream) finding() (Finding, bool) {
	f, found := s.tally.Findings(s.now)[0]
	return f, found
}

func (s *stream) want(t *testing.T, key int64, fraction float64) {
	t.Helper()
	f, found := s.finding()
	if !found || f.Key[0].Int() != key || math.Abs(f.Fraction-fraction) > tolerance {
		t.Errorf("found %v: %+v, want key %d with %.2f", found, f, key, fraction)
	}
}

func (s *stream) wantNone(t *testing.T) {
	t.Helper()
	if f, found := s.finding(); found {
		t.Errorf("found %+v, want nothing", f)
	}
}

// firstRare is the first of the keys that occur once.
const firstRare = 1000

// mix gives the keys from 0 the given fractions of the rows, and each remaining row a key of its own.
func mix(fractions ...float64) func(int) int64 {
	random := rand.New(rand.NewPCG(1, 2))
	return func(n int) int64 {
		x := random.Float64()
		for key, fraction := range fractions {
			x -= fraction
			if x < 0 {
				return int64(key)
			}
		}
		return int64(firstRare + n)
	}
}

func TestEstimateIsCloseToTheExactCount(t *testing.T) {
	const rows = 200_000
	for name, keyOf := range map[string]func(int) int64{
		"half":              mix(0.5),
		"a third":           mix(0.33),
		"nearly all":        mix(0.99),
		"two hot keys":      mix(0.5, 0.3),
		"one of three":      mix(0.8, 0.1, 0.1),
		"half, of three":    mix(0.5, 0.25, 0.25),
		"half, of four":     mix(0.5, 0.2, 0.2, 0.1),
		"every second row":  func(n int) int64 { return int64(n % 2 * (firstRare + n)) },
		"only the end":      func(n int) int64 { return int64(max(rows/2-n, 0) * firstRare) },
		"only the start":    func(n int) int64 { return int64(max(n-rows/2, 0) * firstRare) },
		"ends of each task": func(n int) int64 { return int64(max(60-n%100, 0) * (firstRare + n)) },
	} {
		for _, size := range []int{1, 100, rows} {
			t.Run(name, func(t *testing.T) {
				s := newStream()
				s.send(rows, size, keyOf)
				s.want(t, 0, float64(s.exact[0])/rows)
			})
		}
	}
}

func TestEstimateIsUnbiased(t *testing.T) {
	const runs, rows = 100, 20_000
	var sum float64
	for range runs {
		s := newStream()
		s.send(rows, 100, func(n int) int64 { return int64(max(n-rows/2, 0) * firstRare) }) // the stride grows meanwhile
		f, _ := s.finding()
		sum += f.Fraction
	}
	if mean := sum / runs; math.Abs(mean-0.5) > tolerance/10 {
		t.Errorf("the mean estimate is %.3f, want 0.5", mean)
	}
}

func TestUnremarkableKeysAreNotReported(t *testing.T) {
	for name, keyOf := range map[string]func(int) int64{
		"distinct keys":       mix(),
		"a tenth":             mix(0.1),
		"two values":          mix(0.5, 0.5),
		"two uneven values":   mix(0.6, 0.4),
		"two values and junk": mix(0.495, 0.495),
		"three values":        mix(0.4, 0.35, 0.25),
		"five values":         func(n int) int64 { return int64(n % 5) },
		"long runs":           func(n int) int64 { return int64(n / 2000) },
	} {
		t.Run(name, func(t *testing.T) {
			s := newStream()
			s.send(100_000, 100, keyOf)
			s.wantNone(t)
		})
	}
}

func TestFewRowsAreNotReported(t *testing.T) {
	s := newStream()
	s.send(minRows-1, 10, mix(0.9))
	s.wantNone(t)
	s.send(1, 1, mix(0.9))
	s.want(t, 0, 0.9)
}

func TestFewSamplesAreNotReported(t *testing.T) {
	s := newStream()
	s.samplers[0].Begin(s.now)
	s.samplers[0].pace.rows[0].Store(1000 * wantedSamples) // as after many failed attempts
	s.send(30_000, 100, mix(0.5))
	s.wantNone(t)
}

func TestOldRowsStopCounting(t *testing.T) {
	s := newStream()
	s.send(1_000_000, 10_000, mix(0.5))
	s.now = s.now.Add(HalfLife)
	s.want(t, 0, 0.5)
	s.now = s.now.Add(20 * HalfLife)
	s.wantNone(t)
	s.send(1000, 10, mix(0, 0.7)) // the backlog's gaps between samples are longer than this
	s.want(t, 1, 0.7)
}

func TestForgottenKeyNeedsANewSample(t *testing.T) {
	s := newStream()
	s.send(10_000, 100, mix(0.7))
	s.tally.ForgetKeys()
	s.send(1000, 100, mix())
	s.wantNone(t)
	s.send(2000, 100, mix(0.7))
	s.want(t, 0, float64(s.exact[0])/13_000)
}

func TestSamplesAreFew(t *testing.T) {
	const rows = 1_000_000
	s := newStream()
	s.send(rows, rows, mix())
	if limit := wantedSamples * math.Log(rows); float64(s.samples) > limit {
		t.Errorf("%d samples, want %.0f at most", s.samples, limit)
	}
	if n := len(s.tally.byExchange[0].keys); n != counters {
		t.Errorf("%d keys are kept, want %d", n, counters)
	}
	sampler := s.samplers[0]
	if allocations := testing.AllocsPerRun(1000, func() { sampler.Row(0, nil) }); allocations > 0 {
		t.Errorf("%v allocations for each row", allocations)
	}
}

func TestUnwatchedExchangeHasNoSamples(t *testing.T) {
	sampler := newStream().samplers[0]
	if skipped := sampler.Skip(1, 1000); skipped != 1000 {
		t.Errorf("row %d is sampled", skipped)
	}
}

func TestHugeKeysAreCutAndStayDistinct(t *testing.T) {
	s, long := newStream(), "x"+strings.Repeat("é", 5000)
	sampler := s.samplers[0]
	for n := range 600 {
		key := value.AppendKeyString(value.AppendKeyInt(nil, 7), long)
		for range 20 {
			key = value.AppendKeyString(key, long[:90])
		}
		sampler.Row(0, value.AppendKeyInt(key, int64(n%2*n))) // the keys differ only in what is cut off
	}
	if size := len(sampler.samples); size > 600*2*maxKeyBytes {
		t.Errorf("the samples take %d bytes", size)
	}
	s.commit(sampler)
	s.want(t, 7, 0.5)
	f, _ := s.finding()
	start, isCut := strings.CutSuffix(f.Key[1].Str(), Omitted)
	if !isCut || !utf8.ValidString(start) || start != long[:maxValueBytes-1] {
		t.Errorf("the long value is shown as %q", f.Key[1].Str())
	}
}
