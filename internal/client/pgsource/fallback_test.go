package pgsource

import (
	"errors"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/internal/client/receiver"
	"github.com/tridentd/tridentd/internal/format/pgoutput"
)

func TestWhenAFallbackEnds(t *testing.T) {
	const position = 100
	for name, c := range map[string]struct {
		commit pgoutput.LSN
		forks  int32
		ends   bool
	}{
		"after its transaction":  {commit: position - 1, ends: true},
		"before its transaction": {commit: position},
		"without a commit":       {},
		"during a resync":        {commit: position - 1, forks: 1},
	} {
		t.Run(name, func(t *testing.T) {
			r := &Receiver{env: receiver.Env{Logger: hclog.NewNullLogger()}, fallback: &fallback{commit: c.commit}}
			r.forks.Store(c.forks)
			d := &decoder{session: &session{Receiver: r}}
			d.received.Store(position)
			if err := d.endFallback(); err != nil {
				t.Fatalf("it ends at once: %v", err)
			}
			r.fallback.passed = time.Now().Add(-minFallback)
			if err := d.endFallback(); errors.Is(err, errOtherProtocol) != c.ends || (r.fallback == nil) != c.ends {
				t.Errorf("got %v, with the fallback %v", err, r.fallback)
			}
		})
	}
}
