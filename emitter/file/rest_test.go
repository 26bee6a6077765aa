package file

import (
	"context"
	"testing"

	"github.com/tridentd/tridentd/emitter"
)

// countingPacer has no rhythm, and counts the calls of Rest.
type countingPacer struct {
	emitter.Pacer
	rests int
}

func (p *countingPacer) Rest(context.Context) bool {
	p.rests++
	return false
}

func TestAFileRestsOnceAfterItHasGrown(t *testing.T) {
	for name, c := range map[string]struct {
		source Source
		rests  int
	}{
		"plain":    {Paths("app.log"), 1},
		"rotating": {Paths("app.log").Rotate(true), 0},
	} {
		t.Run(name, func(t *testing.T) {
			d := logDir{t, t.TempDir()}
			d.log("first")
			r := byHand(t, d.dir, c.source)
			pacer := new(countingPacer)
			r.em.pacer = pacer
			n := newNotifier(r.em)
			defer n.close()
			readAndRest := func(lines ...string) {
				r.expect(lines...)
				r.until("the end of the file", func() bool {
					r.em.mu.Lock()
					defer r.em.mu.Unlock()
					return r.em.order[0].ended
				})
				n.rest()
			}
			notify := func() { r.em.wakeGrownAmong([]string{d.path("app.log")}, func() {}) }
			readAndRest("first")
			d.log("second")
			notify()
			readAndRest("second")
			notify() // without growth
			readAndRest()
			if pacer.rests != c.rests {
				t.Errorf("%d rests, want %d", pacer.rests, c.rests)
			}
		})
	}
}

func TestFilesDoNotRestWhileOneIsBeingRead(t *testing.T) {
	e := &Emitter{grown: []*partition{{ended: true}, {ended: false}}}
	if paths := e.takeCaughtUp(); paths != nil {
		t.Errorf("%d files rest", len(paths))
	}
}
