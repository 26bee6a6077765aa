package hotkey

import (
	"sync"
	"time"

	"github.com/tridentd/tridentd/internal/base/value"
)

// Finding is a key that has a large fraction of an exchange's recent rows.
type Finding struct {
	// Key has the value of each column. In a long key, a value may be replaced by the start of its text, and the last
	// columns may be missing.
	Key      []value.Value
	Fraction float64
	// Alone says that no other key has been seen.
	Alone bool
}

// Tally sums up the samples of committed batches. The zero value is empty. It is safe for concurrent use.
type Tally struct {
	mu         sync.Mutex // guards byExchange; a leaf
	byExchange map[int]*summary
}

// Add counts the samples of a task. It keeps no reference to them.
func (t *Tally) Add(now time.Time, samples Samples) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.byExchange == nil {
		t.byExchange = map[int]*summary{}
	}
	for next := range samples.all() {
		s := t.byExchange[next.exchange]
		if s == nil {
			s = &summary{at: now}
			t.byExchange[next.exchange] = s
		}
		s.age(now)
		s.add(next)
	}
}

// ForgetKeys drops the values of all keys, and keeps their counts. A key is reported again only after a further sample.
func (t *Tally) ForgetKeys() {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, s := range t.byExchange { // order: each is treated alike
		for i := range s.keys {
			s.keys[i].key = nil
		}
	}
}

// Findings returns the hot key of each exchange that has one.
func (t *Tally) Findings(now time.Time) map[int]Finding {
	t.mu.Lock()
	defer t.mu.Unlock()
	all := map[int]Finding{}
	for exchange, s := range t.byExchange { // order: the result is a map
		s.age(now)
		if f, hot := s.finding(); hot {
			all[exchange] = f
		}
	}
	return all
}
