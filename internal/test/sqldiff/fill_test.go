//go:build realsql && unix

package sqldiff

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/operate/scripted"
	supervisor "github.com/tridentd/tridentd/internal/runtime/run"
	"github.com/tridentd/tridentd/internal/test/testenv"
)

// A batch commits whenever a fill reports progress, so each round has changes to catch up with. The second edit keeps the
// operators of the first, and reads their results. The third needs the recorded batches.
func TestFillsCatchUpWithBatches(t *testing.T) {
	t.Parallel()
	pg := newOracle(t)
	n := max(*seeds, 1)
	if testenv.Full() {
		n = max(n, 100)
	}
	for _, seed := range chosenSeeds(t, n) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			r := rand.New(rand.NewPCG(seed, 62))
			var now edition
			for len(now.generated) < 6 {
				if v := newViews(r, 1)[0]; !readsMore.MatchString(v.query) {
					v.name = fmt.Sprint("v", len(now.generated))
					v.sinkless = r.IntN(2) == 0
					now.generated = append(now.generated, v)
				}
			}
			p := startFilling(t, newHistory(r, 16), edition{}.text())
			for _, form := range []int{1, 2 + r.IntN(2)} {
				now.forms = slices.Repeat([]int{form}, len(now.generated))
				p.reload(now.text())
			}
			ofStream := view{name: "sums", query: "SELECT e.s, sum(e.x) AS x FROM e JOIN a ON a.id = e.k GROUP BY e.s", sinkless: true}
			now.generated = append(now.generated, ofStream)
			now.forms = append(now.forms, 1)
			p.reload(now.text())
			p.commit()
			p.stop()
			compareStore(t, pg, p.files.dir, now.views(), p.history.content[p.steps-1])
		})
	}
}

// filling is a pipeline that runs in this process.
type filling struct {
	files   *daemonIn
	handle  *engine.Handle
	history history
	steps   int // of the history that have committed
}

func startFilling(t *testing.T, h history, text string) *filling {
	p := &filling{files: &daemonIn{t: t, dir: t.TempDir()}, history: h}
	p.files.feed(scripted.Step{})
	var err error
	p.handle, err = engine.Start(context.WithoutCancel(t.Context()), pipelineIn(t, text, p.files.dir), engine.Options{DataDir: p.files.dir})
	p.files.must(err)
	t.Cleanup(p.stop)
	p.commit()
	p.commit()
	return p
}

func (p *filling) stop() {
	p.handle.Drain()
	p.files.must(p.handle.Wait())
}

func (p *filling) commit() {
	p.files.feed(p.history.steps[p.steps])
	p.steps++
	p.files.must(p.handle.WaitCaughtUp(p.files.t.Context()))
}

// reload commits up to three batches during the rounds of a fill, and one before the last round.
func (p *filling) reload(text string) {
	t := p.files.t
	next, err := pipelineIn(t, text, p.files.dir).Plan()
	p.files.must(err)
	before, switching := p.steps, false
	_, err = supervisor.Of(p.handle).Reload(t.Context(), next, func(step string) {
		if switching {
			return
		}
		switching = step == "waiting for the batches in flight"
		if switching || p.steps < before+3 {
			p.commit()
		}
	})
	if err != nil || p.steps < before+2 {
		t.Fatalf("the reload has given %v, and %d batches have committed meanwhile\n%s", err, p.steps-before, text)
	}
}
