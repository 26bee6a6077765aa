//go:build realkafka

package processtest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/test/testenv"
	"github.com/tridentd/tridentd/server"
)

const replicas = 2

// pod is a worker with the flags of the Helm chart in the mode kafka.
type pod struct {
	*worker
	url string
	api *server.Client
}

// deployment stands in for the chart's Deployment and its Service.
type deployment struct {
	*cluster
	serving []*pod // the pods of the version that has been rolled out

	mu        sync.Mutex // guards the fields below, which the client shares
	endpoints []*pod     // all pods that have started and have not been stopped
	answers   []totals
}

// TestRollout changes a pipeline under load in the order of the chart, whose new pods all start at once and each replace
// an old one when they are ready. Totals and sinks must stay exact, and some pod must answer queries all the time.
func TestRollout(t *testing.T) {
	k := testenv.Kafka(t)
	d := &deployment{cluster: newCluster(t, k, 0, sharedLease, shop)}
	k.TopicNamed(t, d.topic("closed"), 1, nil)
	k.TopicNamed(t, d.topic("matched"), 1, nil)
	d.program = *release
	if d.program == "" && testenv.Full() {
		d.program = testenv.BuildRelease(t, testenv.FirstFormatRelease)
	}
	finishLoad := d.startLoad()
	d.rollOut()
	stopClient := d.startClient()

	if d.program != "" {
		t.Log("an upgrade from", testenv.FirstFormatRelease)
		d.stopStandbys() // as CHANGELOG.md requires: they cannot read the converted store
		d.program = ""
		d.rollOut()
	} else {
		t.Logf("no upgrade from %s: that needs %s=1 or -release", testenv.FirstFormatRelease, testenv.FullVar)
	}

	t.Log("a compatible change")
	d.edit("retention: 1m", "retention: 2m")
	d.rollOut()

	t.Log("an incompatible change")
	d.edit("{n: count(), total: sum(amount)}\n  windows:", "{n: count(), total: sum(amount), first: min(id)}\n  windows:")
	stalled := d.startPods()
	var remedy string
	for _, p := range stalled {
		d.await("the refusal by "+p.name, func() error {
			if p.ready() == nil {
				t.Fatalf("%s is ready, although it cannot take over", p.name)
			}
			st, err := p.api.Status(t.Context())
			if err != nil || !st.Failing || st.LastError.Code != batch.CodePlanChanged {
				return fmt.Errorf("its status is %+v, %v", st, err)
			}
			remedy = st.LastError.Remedy
			return nil
		})
	}
	d.awaitCommit()

	t.Log("the migration that the refusal names")
	declaration := regexp.MustCompile("declare `([^`]+)`").FindStringSubmatch(remedy)
	if declaration == nil {
		t.Fatalf("no declaration in %q", remedy)
	}
	d.edit("streams:\n", declaration[1]+"\nstreams:\n")
	for _, p := range stalled {
		d.terminate(p)
	}
	d.rollOut()

	t.Log("a failover, which must not repeat the migration")
	d.awaitStandbys() // they reload the store after a migration, and cannot answer meanwhile
	d.terminate(d.leader())
	d.awaitCommit()

	events := finishLoad()
	last := d.query(d.leader().worker, events)
	d.must(stopClient())
	slices.SortFunc(d.answers, func(a, b totals) int { return cmp.Compare(a.txid, b.txid) })
	d.checkAnswers(d.leader().worker, append(d.answers, last))
	d.checkMigratedOnce()
	d.stopAndCheckSinks(events)
	if out := d.command("query", "totals", "0", "--format", "csv"); !strings.HasSuffix(out, ",0\n") {
		t.Errorf("the rebuilt column does not reach back to the first event:\n%s", out)
	}
	t.Logf("%d events, and %d different answers", events, len(d.answers))
}

var listeningAt = regexp.MustCompile(`"url":"(http://[^"/]+)`)

// startPods returns when all new pods listen, and so have read the pipeline's file.
func (d *deployment) startPods() (pods []*pod) {
	for range replicas {
		pods = append(pods, &pod{worker: d.start("--standby", "--on-stop=hold", "--log-format=json")})
	}
	for _, p := range pods {
		d.await("the address of "+p.name, func() (err error) {
			m := listeningAt.FindStringSubmatch(p.output())
			if m == nil {
				return errors.New("it has logged none")
			}
			p.url = m[1]
			p.api, err = server.Connect(p.url, "", nil)
			return err
		})
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.endpoints = append(d.endpoints, pods...)
	return pods
}

// ready is the chart's readiness probe.
func (p *pod) ready() error {
	resp, err := http.Get(p.url + "/readyz?standby=ok")
	if err != nil {
		return err
	}
	resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return errors.New(resp.Status)
	}
	return nil
}

// rollOut replaces the pods. The leader goes first, which is the worst of the orders that Kubernetes may choose.
func (d *deployment) rollOut() {
	d.t.Helper()
	old := slices.Clone(d.serving)
	if len(old) > 0 && d.leader() != old[0] {
		slices.Reverse(old)
	}
	pods := d.startPods()
	for i, p := range pods {
		d.await("the readiness of "+p.name, p.ready)
		if i < len(old) {
			d.terminate(old[i])
		}
	}
	d.serving = pods
	d.awaitCommit()
}

// stopStandbys stops all serving pods except the leader.
func (d *deployment) stopStandbys() {
	d.t.Helper()
	leader := d.leader()
	for _, p := range slices.Clone(d.serving) {
		if p != leader {
			d.terminate(p)
		}
	}
}

// terminate stops a pod. One that has failed exits with the status of its failure.
func (d *deployment) terminate(p *pod) {
	d.t.Helper()
	d.must(p.cmd.Process.Signal(syscall.SIGTERM))
	if code := d.exitOf(p.worker); code != 0 && (code != 4 || !strings.Contains(p.output(), `"code":"plan_changed"`)) {
		d.t.Errorf("%s exits with status %d:\n%s", p.name, code, p.tail())
	}
	is := func(other *pod) bool { return other == p }
	d.serving = slices.DeleteFunc(d.serving, is)
	d.mu.Lock()
	defer d.mu.Unlock()
	d.endpoints = slices.DeleteFunc(d.endpoints, is)
}

// leader waits until one of the serving pods processes batches.
func (d *deployment) leader() (leader *pod) {
	d.t.Helper()
	d.await("a leader", func() error {
		for _, p := range d.serving {
			if st, err := p.api.Status(d.t.Context()); err == nil && st.Ready {
				leader = p
				return nil
			}
		}
		return errors.New("no pod is ready")
	})
	return leader
}

// awaitCommit waits until the leader has committed another batch.
func (d *deployment) awaitCommit() {
	d.t.Helper()
	p := d.leader()
	before, err := p.api.Status(d.t.Context())
	d.must(err)
	d.await("a commit by "+p.name, func() error {
		st, err := p.api.Status(d.t.Context())
		if err == nil && st.Committed == before.Committed {
			err = fmt.Errorf("it stays at txid %d", st.Committed)
		}
		return err
	})
}

// awaitStandbys waits until all serving pods are ready and have what the leader has committed so far.
func (d *deployment) awaitStandbys() {
	d.t.Helper()
	led, err := d.leader().api.Status(d.t.Context())
	d.must(err)
	for _, p := range d.serving {
		d.await(p.name+" to catch up", func() error {
			st, err := p.api.Status(d.t.Context())
			if err == nil && st.Committed < led.Committed {
				err = fmt.Errorf("it is at txid %d of %d", st.Committed, led.Committed)
			}
			return cmp.Or(err, p.ready())
		})
	}
}

// startClient queries the totals until stop is called, which returns the first time that no pod answered.
func (d *deployment) startClient() (stop func() error) {
	ctx, cancel := context.WithCancel(d.t.Context())
	ended := make(chan error, 1)
	go func() {
		var err error
		for n := 0; err == nil && ctx.Err() == nil; n++ {
			err = d.ask(d.t.Context(), n)
			time.Sleep(20 * time.Millisecond)
		}
		ended <- err
	}()
	return func() error {
		cancel()
		return <-ended
	}
}

// ask tries the pods in turn, beginning with the nth. It cannot ask them all at the same instant, so it goes round twice:
// otherwise it could meet one pod just before it opens its store, and the other just after it has closed its own.
func (d *deployment) ask(ctx context.Context, n int) error {
	var errs []error
	for range 2 {
		d.mu.Lock()
		pods := slices.Clone(d.endpoints)
		d.mu.Unlock()
		for i := range pods {
			var t totals
			p := pods[(n+i)%len(pods)]
			if err := p.api.Query(ctx, "totals", nil, &t); err != nil {
				errs = append(errs, fmt.Errorf("%s: %w", p.name, err))
				continue
			}
			d.note(t)
			return nil
		}
	}
	return fmt.Errorf("no pod answers at %s: %w", time.Now().UTC().Format(time.StampMilli), errors.Join(errs...))
}

// note keeps an answer, unless it repeats the previous one.
func (d *deployment) note(t totals) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if n := len(d.answers); n == 0 || d.answers[n-1].txid != t.txid || !maps.Equal(d.answers[n-1].byUser, t.byUser) {
		d.answers = append(d.answers, t)
	}
}

func (d *deployment) checkMigratedOnce() {
	var did [][]string
	d.must(d.leader().api.Ledger(d.t.Context(), 1, 0, func(e server.LedgerEntry) error {
		if len(e.Migrated) > 0 {
			did = append(did, e.Migrated)
		}
		return nil
	}))
	if len(did) != 1 || !slices.Contains(did[0], "rebuild totals") {
		d.t.Errorf("the ledger has the migrations %q", did)
	}
}
