package backend

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/run"
	"github.com/tridentd/tridentd/internal/server"
	"github.com/tridentd/tridentd/spec"
)

const (
	crowd  = 50_000
	people = `SET batch.max_records = 1000000; CREATE TABLE people (id int PRIMARY KEY, phone text)` + fromFile + `
		CREATE MATERIALIZED VIEW total AS SELECT count(*) AS n FROM people;
		`
	// These examine billions of rows of a crowd, and keep none, so that they need no disk.
	twins = `CREATE MATERIALIZED VIEW twins AS
		SELECT a.id FROM people a JOIN people b ON a.phone = b.phone AND a.id + b.id < 0;`
	series = `CREATE MATERIALIZED VIEW series AS
		SELECT id FROM people, generate_series(1, id + 20000) AS g (n) WHERE md5(n::text) = phone;`
)

// crowdWorld is a pipeline over people, of whom all but the first have the same phone.
type crowdWorld struct {
	*world
	dir   string
	input *os.File
}

func newCrowdWorld(t *testing.T) *crowdWorld {
	w := &crowdWorld{world: &world{T: t, reg: prometheus.NewPedanticRegistry()}, dir: t.TempDir()}
	var err error
	w.input, err = os.Create(filepath.Join(w.dir, "in.jsonl"))
	w.check(err)
	t.Cleanup(func() { w.check(w.input.Close()) })
	fmt.Fprintln(w.input, `{"id": 0, "phone": "1"}`)
	return w
}

func (w *crowdWorld) addCrowd() {
	var rows strings.Builder
	for id := 1; id < crowd; id++ {
		fmt.Fprintf(&rows, "{\"id\": %d, \"phone\": \"none\"}\n", id)
	}
	fmt.Fprint(w.input, rows.String())
}

func (w *crowdWorld) run(views string) {
	file, err := spec.Parse("shop.sql", []byte(people+views), spec.Options{Dir: w.dir})
	w.check(err)
	w.start(engine.FromSpec(file))
	run.Of(w.h).SetSlowAfter(time.Nanosecond)
}

// runAway commits a first batch, and then adds the crowd.
func (w *crowdWorld) runAway(views string) {
	w.run(views)
	w.check(w.h.WaitCaughtUp(w.Context()))
	w.pause()
	w.addCrowd()
	w.call("POST resume")
}

func (w *crowdWorld) planOf(views string) *plan.Plan {
	file, err := spec.Parse("shop.sql", []byte(people+views), spec.Options{Dir: w.dir})
	w.check(err)
	p, err := file.Plan()
	w.check(err)
	return p
}

// awaitSlow waits until the status names a step that has multiplied its rows.
func (w *crowdWorld) awaitSlow(step string) (slow server.SlowWork) {
	w.Helper()
	w.await("the status names "+step, func() bool {
		for _, slow = range get[server.Status](w.world, "status").Slow {
			if strings.Contains(slow.Step, step) && slow.Examined > 20*crowd {
				return true
			}
		}
		return false
	})
	return slow
}

func (w *crowdWorld) awaitAnswer(query, part string) {
	w.Helper()
	w.await(query+" has "+part, func() bool {
		_, body := w.call("GET sql?q=" + url.QueryEscape(query))
		return strings.Contains(string(body), part)
	})
}

// recoversWith reloads the pipeline, and checks that no row is lost or counted twice.
func (w *crowdWorld) recoversWith(views string) {
	w.Helper()
	_, err := run.Of(w.h).Reload(w.Context(), w.planOf(views), func(string) {})
	w.check(err)
	w.check(w.h.WaitCaughtUp(w.Context()))
	w.equal("the total", readView[struct{ N int }](w.world, "total")[0].N, crowd)
	w.await("nothing is slow", func() bool { return w.metric("tridentd_slow_work_seconds") < 0 })
}

// beginReload starts a reload that cannot finish. giveUp cancels it, and waits for its end.
func (w *crowdWorld) beginReload(views string, progress func(string)) (giveUp func()) {
	ctx, cancel := context.WithCancel(w.Context())
	p, ended := w.planOf(views), make(chan error, 1)
	go func() {
		_, err := run.Of(w.h).Reload(ctx, p, progress)
		ended <- err
	}()
	return func() {
		cancel()
		if err := <-ended; !errors.Is(err, context.Canceled) {
			w.Errorf("the reload has ended with %v", err)
		}
	}
}

func TestASlowBatchIsNamedAndAReloadDropsIt(t *testing.T) {
	const step = "the join in view twins (shop.sql:3)"
	w := newCrowdWorld(t)
	w.runAway(twins)
	if slow := w.awaitSlow(step); slow.Txid == 0 || !strings.Contains(slow.Message, `the most rows is "none"`) {
		t.Errorf("got %+v", slow)
	}
	w.await("a metric has it", func() bool { return w.metric("tridentd_slow_work_rows_examined", "batch", step) > crowd })
	w.awaitAnswer("SELECT cause FROM tridentd.views WHERE name = 'total' AND cause NOT LIKE '%none%'", step)
	w.awaitAnswer("SELECT name FROM tridentd.views WHERE processor_time > interval '0.3s'", "twins")
	w.recoversWith(strings.Replace(twins, "< 0", "< 0 AND a.phone <> 'none'", 1))
}

func TestASinkGetsTheRowsOfADroppedBatchOnce(t *testing.T) {
	const sink = `CREATE TABLE ids WITH (connector = 'file', dir = 'out', changes.op = 'op', format = 'json') AS
		SELECT id AS person FROM people WHERE id % 1000 = 0;`
	w := newCrowdWorld(t)
	w.runAway(twins + sink)
	w.awaitSlow("view twins")
	w.recoversWith(sink)
	files, err := filepath.Glob(filepath.Join(w.dir, "out", "*.jsonl"))
	w.check(err)
	rows := 0
	for _, file := range files {
		content, err := os.ReadFile(file)
		w.check(err)
		rows += strings.Count(string(content), `"person"`)
	}
	w.equal("the rows of the sink", rows, crowd/1000)
}

func TestASlowFirstBatchNamesTheViewThatExpandsItsTable(t *testing.T) {
	w := newCrowdWorld(t)
	w.addCrowd()
	w.run(series)
	w.awaitSlow("view series")
	w.recoversWith("")
}

func TestASlowBatchEndsAtItsTimeout(t *testing.T) {
	w := newCrowdWorld(t)
	w.addCrowd()
	w.run(twins + "SET batch.timeout = '1s';")
	run.Of(w.h).SetSlowAfter(time.Hour)
	w.await("the batch is retried", func() bool {
		st := w.h.Status()
		retried := len(st.InFlight) > 0 && st.InFlight[0].Attempt.N > 1
		return retried && batch.CodeOf(st.Failure) == batch.CodeTimeout && len(st.Slow) == 1 && st.Slow[0].Step != ""
	})
	w.recoversWith("")
}

func TestASlowFillIsNamedAndCancelled(t *testing.T) {
	w := newCrowdWorld(t)
	w.addCrowd()
	w.run("")
	w.check(w.h.WaitCaughtUp(t.Context()))
	giveUp := w.beginReload(twins, func(string) {})
	w.equal("the txid of a fill", w.awaitSlow("the join in view twins").Txid, batch.Txid(0))
	giveUp()
	w.recoversWith("")
}

func TestAReloadThatWaitsForASlowBatchCanBeReplaced(t *testing.T) {
	w := newCrowdWorld(t)
	w.runAway(twins)
	w.awaitSlow("view twins")
	var waits atomic.Bool
	giveUp := w.beginReload(twins+"CREATE MATERIALIZED VIEW ids AS SELECT id FROM people;", func(step string) {
		waits.Store(step == "waiting for the batches in flight")
	})
	w.await("the reload waits", waits.Load)
	giveUp()
	w.recoversWith("")
}
