package kafka

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/internal/base/delay"
)

func TestFilling(t *testing.T) {
	limit := emitter.Limit{Records: 1000, Bytes: 4 << 20}
	behind := func() (*Emitter, *partition) {
		p := &partition{state: admitted, answered: true, lso: 5000, buf: buffer{next: 100, ahead: 1 << 20}}
		return &Emitter{cfg: Config{MaxBuffer: DefaultMaxBuffer, FetchMaxBytes: DefaultFetchMaxBytes}, sorted: []*partition{p}, now: time.Now, ready: make(chan struct{}, 1)}, p
	}
	for name, change := range map[string]func(*Emitter, *partition){
		"caught up":       func(_ *Emitter, p *partition) { p.lso = p.buf.next },
		"enough bytes":    func(_ *Emitter, p *partition) { p.buf.ahead = limit.Bytes },
		"enough records":  func(_ *Emitter, p *partition) { p.buf.next = limit.Records },
		"can't be read":   func(_ *Emitter, p *partition) { p.err = &batch.Error{} },
		"no room for any": func(e *Emitter, _ *partition) { e.buffered.Store(DefaultMaxBuffer) },
	} {
		e, p := behind()
		change(e, p)
		if e.Filling(limit) {
			t.Errorf("%s: the batch waits", name)
		}
	}
	synctest.Test(t, func(t *testing.T) {
		e, _ := behind()
		for range 2 { // the broker never answers
			began := time.Now()
			for e.Filling(limit) {
				<-e.Ready()
			}
			if waited := time.Since(began); waited != delay.LingerLimit {
				t.Errorf("the batch waited for %s", waited)
			}
		}
	})
}
