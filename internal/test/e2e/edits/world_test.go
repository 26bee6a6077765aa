package edits

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/rogpeppe/go-internal/diff"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tridentd/tridentd/internal/test/e2e"
	"github.com/tridentd/tridentd/server"
)

type deployment int

const (
	oneProcess deployment = iota
	standby
	cluster
)

type language int

const (
	inYAML language = iota
	plainSQL
	boundedSQL
)

const lease = 10 * time.Second

// world is a running pipeline, its input and its model.
type world struct {
	t       *testing.T
	rand    *rand.Rand
	inSQL   bool
	brokers *e2e.Brokers
	job     *e2e.Job
	process *e2e.Process

	file     file
	versions []version
	text     string // of the file

	orders   []order
	model    model
	counted  int     // the number of orders in the model
	distinct []order // those of them that are no duplicates
	weights  int     // the number of records in the tables for lookups
}

func newWorld(t *testing.T, seed uint64, l language, d deployment) *world {
	inSQL := l != inYAML
	w := &world{t: t, rand: rand.New(rand.NewPCG(seed, uint64(d))), inSQL: inSQL, brokers: e2e.FakeBrokers(t), model: model{}}
	w.brokers.Topic("orders", 1)
	w.brokers.Topic("published", 1)
	w.job = e2e.SQLJob(t, "")
	if !inSQL {
		w.job = e2e.NewJob(t, nil, "pipeline: shop\n")
	}
	w.file = file{version: firstVersion(w.rand), broker: w.brokers.Addrs[0], savepoints: "file://" + t.TempDir(), deployment: d}
	if l == boundedSQL {
		w.useBoundedSQL(seed)
	}
	w.write(w.file.version)
	w.model.switchTo(w.file.version)
	w.produce(w.file.version)
	w.start()
	w.check()
	return w
}

// nextVersion makes several edits at once, or rolls back.
func (w *world) nextVersion() version {
	v := w.file.clone()
	if n := len(w.versions); n > 1 && w.rand.IntN(4) == 0 {
		v.rollBack(w.versions[max(0, n-2-w.rand.IntN(2))])
	} else {
		for i := range 1 + w.rand.IntN(4) {
			v.edit(w.rand, w.inSQL, 10*n+i)
		}
	}
	v.keepLookups(w.file.version)
	v.disambiguate(w.file.version)
	return v
}

// write replaces the pipeline's file, and logs the difference.
func (w *world) write(v version) {
	w.file.decisions = decide(w.file.version, v, w.inSQL)
	w.file.version = v
	w.file.number++
	w.versions = append(w.versions, v)
	text := either(w.inSQL, w.file.sql(), w.file.yaml())
	w.job.Put(filepath.Base(w.job.File), text)
	w.t.Logf("version %d, after %d orders:\n%s", w.file.number, len(w.orders), diff.Diff("was", []byte(w.text), "is", []byte(text)))
	w.text = text
}

// produce sends some orders that are valid for a version.
func (w *world) produce(v version) {
	var values []string
	for range 5 + w.rand.IntN(20) {
		o := order{
			ID:       len(w.orders),
			Customer: fmt.Sprint("c", w.rand.IntN(5)),
			Units:    w.rand.IntN(9),
			Price:    float64(w.rand.IntN(100)) / 4,
			Region:   either(w.rand.IntN(2) == 0, "north", "south"),
			Item:     w.rand.IntN(items),
			At:       opening.Add(time.Duration(len(w.orders)) * time.Minute),
		}
		if w.rand.IntN(8) == 0 {
			o.Customer = either(v.columns.wider[0], "a long name", o.Customer)
			o.Region = either(v.columns.wider[3], "west", o.Region)
		}
		o.Meta.At = o.At
		o.Seconds = o.At.Unix()
		if v.bounded.enabled && o.ID > 0 && w.rand.IntN(5) == 0 {
			o.ID = w.orders[w.rand.IntN(len(w.orders))].ID
		}
		value, err := json.Marshal(o)
		if err != nil {
			w.t.Fatal(err)
		}
		values = append(values, string(value))
		w.orders = append(w.orders, o)
	}
	w.brokers.Produce("orders", values...)
}

// expire deletes all or most of the committed input.
func (w *world) expire() { w.brokers.DeleteBelow("orders", int64(w.counted-w.rand.IntN(4))) }

func (w *world) start() {
	flags := map[deployment][]string{standby: {"--standby"}, cluster: {"--worker", fmt.Sprint("w", w.file.number)}}
	w.process = w.job.Spawn(w.job.RunArgs(flags[w.file.deployment]...)...)
}

// stop ends a process. An old worker may have ended by itself, because a new one has migrated the store.
func (w *world) stop(p *e2e.Process) {
	_ = p.Cmd.Process.Signal(syscall.SIGTERM)
	code := p.Exit(e2e.Patience)
	outdated := w.file.deployment == cluster && code == 4 && strings.Contains(p.Log.String(), "[code=plan_changed]")
	if code != 0 && !outdated {
		w.t.Fatalf("exit %d\n%s", code, p.Log.String())
	}
}

// killSoon kills a process at a random moment, unless it has ended by then.
func (w *world) killSoon(p *e2e.Process) {
	select {
	case <-p.Done:
	case <-time.After(time.Duration(w.rand.IntN(300)) * time.Millisecond):
		_ = p.Cmd.Process.Signal(os.Kill) // it may just have ended
		<-p.Done
	}
}

// await waits for a status, and fails at once if the process ends.
func (w *world) await(what string, ok func(*server.Status) bool) {
	for deadline := time.After(e2e.Patience); ; {
		st, answered := w.job.Status()
		if answered && ok(&st) {
			return
		}
		select {
		case <-time.After(50 * time.Millisecond):
			continue
		case <-w.process.Done:
		case <-deadline:
		}
		w.t.Fatalf("the process is not %s: %q\n%s", what, st.Reasons, w.process.Log.String())
	}
}

func (w *world) awaitCaughtUp() {
	w.await("caught up", func(st *server.Status) bool {
		hasSlots := w.file.deployment != cluster || e2e.AllSlotsReady(st)
		return st.Ready && st.Role != "standby" && hasSlots && e2e.CommittedOffsets(*st) == int64(len(w.orders)+w.weights)
	})
}

// deploy moves the pipeline to a version while orders arrive, and switches the model where the ledger says.
func (w *world) deploy(v version) {
	was, before := w.file.version, w.job.Ledger()
	w.write(v)
	if w.file.deployment == oneProcess {
		w.replaceVersion(was)
	} else {
		w.replaceProcess(was)
	}
	w.awaitCaughtUp()
	for _, e := range w.job.Ledger()[len(before):] {
		if len(e.Migrated) > 0 || e.Plan != before[len(before)-1].Plan {
			break
		}
		for _, r := range e.Ranges {
			if r.Topic == "orders" {
				w.countUpTo(was, int(r.End))
			}
		}
	}
	w.t.Logf("it applies from order %d", w.counted)
	w.model.switchTo(v)
	w.produce(v)
	if w.file.deployment == oneProcess && w.rand.IntN(3) == 0 {
		w.killSoon(w.process)
		w.start()
	}
}

func (w *world) replaceVersion(was version) {
	w.produce(was)
	route := w.rand.IntN(3)
	if route == 0 {
		w.t.Log("reload:", w.job.Succeeds("reload"))
		return
	}
	w.stop(w.process)
	w.produce(was)
	if route == 1 {
		w.killSoon(w.job.Spawn("migrate"))
		w.t.Log("migrate:", w.job.Succeeds("migrate"))
	} else {
		w.start()
		w.killSoon(w.process)
	}
	w.start()
}

// replaceProcess lets a new standby or worker with an empty directory take over.
func (w *world) replaceProcess(was version) {
	old := w.process
	w.job = w.job.Replica()
	w.start()
	w.await("following", func(st *server.Status) bool { return st.Committed > 0 })
	w.produce(was)
	w.stop(old)
	w.produce(was)
}

func (w *world) countUpTo(v version, end int) {
	for ; w.counted < end; w.counted++ {
		if o := w.orders[w.counted]; o.ID == w.counted {
			w.model.count(v, o)
			w.distinct = append(w.distinct, o)
		}
	}
}

// deleteCustomer deletes a key of the first total.
func (w *world) deleteCustomer() {
	customer := fmt.Sprint("c", 1+w.rand.IntN(4))
	w.t.Log(w.job.Does("state delete", "revenue", customer, "--yes"))
	delete(w.model["revenue"], groupKey{value: customer})
}

// check compares all totals, their readers and the sink with the model.
func (w *world) check() {
	w.awaitCaughtUp()
	w.countUpTo(w.file.version, len(w.orders))
	for _, t := range w.file.totals {
		if t.hourly && w.inSQL {
			w.checkReleased(t.name, w.closedWindows(t))
		} else if !t.removed {
			w.compare(t.name, canonical(w.job.Table(t.name)), w.model.rows(t))
		}
	}
	if w.file.bounded.enabled {
		w.checkFinalViews()
	}
	revenue := w.model.rows(w.file.totals[0])
	for _, r := range w.file.readers {
		w.compare(r.name, canonical(w.job.Table(r.name)), r.over(revenue))
	}
	for i, r := range revenue {
		revenue[i] = row{"customer": r["customer"], "total": r["total"]}
	}
	w.compare("the sink", canonical(w.published()), revenue)
}

func (w *world) watermark() time.Time { return w.orders[len(w.orders)-1].At }

func (w *world) closedWindows(t total) []row {
	open := w.file.bounded.hourOf(w.watermark()).Format(time.RFC3339)
	return slices.DeleteFunc(w.model.rows(t), func(r row) bool { return r["window_start"] == open })
}

// checkReleased checks a view whose rows appear in the batch after the one that has moved the watermark past them.
func (w *world) checkReleased(name string, want []row) {
	got := w.job.Table(name)
	for deadline := time.Now().Add(e2e.Patience); len(got) < len(want) && time.Now().Before(deadline); {
		time.Sleep(20 * time.Millisecond)
		got = w.job.Table(name)
	}
	w.compare(name, canonical(got), want)
}

func (w *world) compare(name string, got []string, model []row) {
	if want := canonical(model); !slices.Equal(got, want) {
		w.t.Fatalf("%s has\n%s\nbut the model has\n%s", name, strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
}

// published returns the latest row of each key in the sink's topic.
func (w *world) published() []row {
	end := &kgo.Record{Topic: "published", Key: []byte("end")}
	w.brokers.Send(end)
	cl, err := kgo.NewClient(kgo.SeedBrokers(w.brokers.Addrs...), kgo.ConsumeTopics(end.Topic), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	if err != nil {
		w.t.Fatal(err)
	}
	defer cl.Close()
	ctx, cancel := context.WithTimeout(w.t.Context(), e2e.Patience)
	defer cancel()
	latest := map[string]row{}
	for ctx.Err() == nil {
		for record := range cl.PollFetches(ctx).RecordsAll() {
			if record.Offset == end.Offset {
				return slices.Collect(maps.Values(latest))
			}
			if record.Value == nil {
				delete(latest, string(record.Key))
				continue
			}
			var r row
			if err := json.Unmarshal(record.Value, &r); err != nil {
				w.t.Fatal(err)
			}
			latest[string(record.Key)] = row{"customer": r["customer"], "total": r["total"]}
		}
	}
	w.t.Fatal("a transaction of the sink is still open")
	return nil
}
