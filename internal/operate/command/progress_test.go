package command

import (
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/internal/runtime/replay"
	"github.com/tridentd/tridentd/txstate"
)

// screen is what a terminal shows, in the order in which it came.
type screen struct {
	mu sync.Mutex
	b  strings.Builder
}

func (s *screen) Write(b []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.b.Write(b)
}

func (s *screen) String() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.b.String()
}

// TestLogsAfterTheBar: what is logged when the bar has gone, as the cause of a stop is, must be seen too.
func TestLogsAfterTheBar(t *testing.T) {
	var term screen
	p := newProgress(&term, "words", &observer{})
	p.draw()
	log := hclog.New(&hclog.LoggerOptions{Output: p.logs()})
	log.Info("while it runs")
	p.stop()
	log.Error("stopped for good")
	for _, want := range []string{"while it runs", "stopped for good"} {
		if !strings.Contains(term.String(), want) {
			t.Errorf("the terminal doesn't show %q:\n%s", want, term.String())
		}
	}
}

func TestReplayBar(t *testing.T) {
	var term screen
	var o replay.Options
	p := newReplayProgress(&term, &o)
	p.tty = true
	defer p.stop()
	o.Begins(2)
	o.Committed(&txstate.Entry{Counts: txstate.Counts{Read: 7}})
	half := regexp.MustCompile(`█░+ +1 of 2 batches, 7 records`)
	for deadline := time.Now().Add(time.Minute); !half.MatchString(term.String()); <-time.After(redraw) {
		if time.Now().After(deadline) {
			t.Fatalf("the terminal shows:\n%s", term.String())
		}
	}
}
