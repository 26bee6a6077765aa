package storetest

import (
	"context"
	"errors"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/tridentd/tridentd/sink/storesink"
)

type flaw string

const (
	sharedProgress flaw = "one progress for all names"
	blindInsert    flaw = "no comparison with a missing progress"
	noRollback     flaw = "no rollback"
	earlyCheck     flaw = "a comparison outside the transaction"
)

// memory is a store with at most one flaw.
type memory struct {
	flaw     flaw
	mu       sync.Mutex
	progress map[string]string
	values   []int
}

func newMemory(f flaw) *memory { return &memory{flaw: f, progress: map[string]string{}} }

func (m *memory) key(name string) string {
	if m.flaw == sharedProgress {
		return ""
	}
	return name
}

func (m *memory) Progress(_ context.Context, name string) (string, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.progress[m.key(name)], nil
}

func (m *memory) Write(ctx context.Context, b storesink.Batch[int]) error {
	found, _ := m.Progress(ctx, b.Name)
	var values []int
	for v, err := range b.Values {
		if err != nil {
			if m.flaw == noRollback {
				m.values = append(m.values, values...)
			}
			return err
		}
		values = append(values, v)
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.flaw != earlyCheck {
		found = m.progress[m.key(b.Name)]
	}
	if found != b.Previous && (m.flaw != blindInsert || found != "") {
		return errors.New("conflict")
	}
	m.progress[m.key(b.Name)] = b.Progress
	m.values = append(m.values, values...)
	return nil
}

func (m *memory) Values(context.Context) ([]int, error) { return m.values, nil }

func square(n int) int { return n * n }

func TestCorrectStorePasses(t *testing.T) {
	Run(t, func(*testing.T) Store[int] { return newMemory("") }, square)
}

func TestEachCheckFindsItsFlaw(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for i, f := range []flaw{sharedProgress, blindInsert, noRollback, earlyCheck} {
			for j, c := range checks[int]() {
				err := c.run(newSubject(newMemory(f), square), t.Context())
				if (err != nil) != (i == j) {
					t.Errorf("with %s, the check %q returns %v", f, c.name, err)
				}
			}
		}
	})
}
