package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/pebblestate"
	api "github.com/tridentd/tridentd/server"
)

// A record in the table probes shows when batches commit again.
const changingJob = `SET pipeline = '%[1]s';
SET connections.kafka.brokers = '%[2]s';
SET migration.auto = true;
CREATE TABLE events (customer text, n bigint) WITH (connector = 'kafka', topics = '%[1]s-in', format = 'json');
CREATE TABLE probes (id bigint PRIMARY KEY) WITH (connector = 'kafka', topics = '%[1]s-probes', format = 'json');
CREATE MATERIALIZED VIEW totals AS SELECT customer, sum(n) AS total FROM events GROUP BY 1;
CREATE MATERIALIZED VIEW probed AS SELECT id FROM probes;
`

const (
	changePoll  = 100 * time.Millisecond
	changeLimit = time.Hour
)

// changingCluster runs changingJob on two workers, and replaces them with each rollout.
type changingCluster struct {
	*crew
	client  *kgo.Client
	slots   int
	views   string   // the statements after changingJob
	dirs    []string // of the current workers
	started int      // the number of workers so far
	records int64    // in both topics
	traffic *traffic
}

// changeCost is what a cluster has spent on one step.
type changeCost struct {
	cost
	megabytes    float64 // appended to the cluster's own topics
	began, ended time.Time
}

// rolloutCost is what the new workers spend while batches wait, and then until both have the change's base snapshot.
// The CPU time of waiting includes the first batch, and the part of the copy that runs concurrently with it.
type rolloutCost struct{ waiting, copying changeCost }

// withRestored computes -keys totals in one process, and moves them to a cluster with a savepoint. It calls f with the
// cluster and the cost of that distribution, and then checks the totals.
func (b *bench) withRestored(
	ctx context.Context, binary string, slots int, f func(*changingCluster, changeCost) error,
) (err error) {
	c := &changingCluster{slots: slots}
	if c.crew, err = b.newCrew(); err != nil {
		return err
	}
	c.binary = binary
	defer func() { err = errors.Join(err, c.end(ctx)) }()
	if c.client, err = kgo.NewClient(kgo.SeedBrokers(b.kafka.address)); err != nil {
		return err
	}
	defer c.client.Close()
	if c.traffic, err = watchTraffic(b.kafka.address, c.name); err != nil {
		return err
	}
	defer c.traffic.close()
	if err := errors.Join(c.load(ctx), c.restore(ctx), b.waitQuiet(ctx)); err != nil {
		return err
	}
	if err := c.startWorkers(ctx); err != nil {
		return err
	}
	used, err := c.measure(func() error { return c.awaitBatch(ctx) })
	if err != nil {
		return err
	}
	if err := c.addTraffic(ctx, &used); err != nil {
		return err
	}
	if err := f(c, used); err != nil {
		return err
	}
	want := fmt.Sprintf("%d,%d\n", b.keys, b.keys*(b.keys-1)/2)
	return c.expect(ctx, "SELECT count(*), sum(total) FROM totals", want)
}

func (c *changingCluster) load(ctx context.Context) error {
	if err := errors.Join(c.createTopic(ctx, c.name+"-in"), c.createTopic(ctx, c.name+"-probes")); err != nil {
		return err
	}
	c.records = c.keys
	return c.fill(ctx, func(send func(*kgo.Record)) error {
		for i := range c.keys {
			send(&kgo.Record{Topic: c.name + "-in", Value: fmt.Appendf(nil, `{"customer":"customer-%d","n":%[1]d}`, i)})
		}
		return nil
	})
}

// restore leaves a restored savepoint in the directory of the first worker.
func (c *changingCluster) restore(ctx context.Context) error {
	file, data := c.sqlFile(), c.data(0)
	if err := c.write(""); err != nil {
		return err
	}
	if _, err := c.command(ctx, data, "run", file, "--until", "caught-up", "--listen", "off"); err != nil {
		return err
	}
	if _, err := c.command(ctx, data, "savepoint", "create", file, "--name", "move"); err != nil {
		return err
	}
	if err := c.define(""); err != nil {
		return err
	}
	_, err := c.command(ctx, data, "savepoint", "restore", file, "move", "--replace")
	return err
}

func (c *changingCluster) sqlFile() string { return filepath.Join(c.dir, "pipeline.sql") }

func (c *changingCluster) write(statements string) error {
	return os.WriteFile(c.sqlFile(), []byte(fmt.Sprintf(changingJob, c.name, c.kafka.address)+statements), 0o644)
}

// define writes the file of the cluster, with further views.
func (c *changingCluster) define(views string) error {
	c.views = views
	return c.write(fmt.Sprintf("SET cluster.slots = %d;\n%s\n", c.slots, views))
}

// command runs tridentd on a data directory, and returns its output.
func (c *changingCluster) command(ctx context.Context, data string, args ...string) (string, error) {
	var messages strings.Builder
	cmd := exec.CommandContext(ctx, c.binary, append(args, "--data", data)...)
	cmd.Stderr = &messages
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("%s: %w\n%s", args[0], err, &messages)
	}
	return string(out), nil
}

// expect compares the rows of a query, as CSV.
func (c *changingCluster) expect(ctx context.Context, query, want string) error {
	out, err := c.command(ctx, c.dirs[c.master], "query", c.sqlFile(), "--sql", query, "--format", "csv")
	if _, rows, _ := strings.Cut(out, "\n"); err == nil && rows != want {
		return fmt.Errorf("wrong result of %s: %q, want %q", query, rows, want)
	}
	return err
}

// startWorkers starts two workers with a new revision, and makes them the current ones.
func (c *changingCluster) startWorkers(ctx context.Context) error {
	revision := strconv.Itoa(c.started)
	c.workers = nil
	c.clients = nil
	c.dirs = nil
	for range 2 {
		dir := c.data(c.started)
		c.started++
		w, err := c.start(ctx, dir+".log", "env", "-u", "GOGC", "-u", "GOMEMLIMIT",
			c.binary, "run", c.sqlFile(), "--data", dir, "--listen", "off", "--log-format", "json", "--revision", revision)
		if err != nil {
			return err
		}
		c.workers = append(c.workers, w)
		c.dirs = append(c.dirs, dir)
	}
	return nil
}

// rollOut replaces both workers with new ones on empty directories. The old master is paused until those have followed
// its journal and copied its base snapshots, because batches do not wait for that.
func (c *changingCluster) rollOut(ctx context.Context, views string) (used rolloutCost, err error) {
	old := &crew{workers: c.workers, clients: c.clients, master: c.master}
	master := c.clients[c.master]
	defer old.stopAll() //nolint:errcheck // an edit makes them exit with plan_changed
	base := c.newestBase(c.dirs[c.master])
	isEdit := views != c.views
	if _, err := master.Pause(ctx); err != nil {
		return used, err
	}
	paused, err := master.Status(ctx)
	if err != nil {
		return used, err
	}
	if err := errors.Join(c.define(views), c.startWorkers(ctx)); err != nil {
		return used, err
	}
	err = c.await(ctx, "the new workers have caught up", func(all []api.Status) bool {
		return min(all[0].Committed, all[1].Committed) >= paused.Committed && c.commonBase() >= base
	})
	if err := errors.Join(err, c.waitQuiet(ctx)); err != nil {
		return used, err
	}
	used.waiting, err = c.measure(func() error {
		if _, err := master.Resume(ctx); err != nil {
			return err
		}
		return c.awaitBatch(ctx)
	})
	if err != nil {
		return used, err
	}
	used.copying, err = c.measure(func() error {
		hasBase := func([]api.Status) bool { return !isEdit || c.commonBase() > paused.Committed }
		return c.await(ctx, "the base snapshot is copied", hasBase)
	})
	if err != nil {
		return used, err
	}
	if used.waiting.ended, err = c.runningSince(); err != nil {
		return used, err
	}
	used.copying.began = used.waiting.ended
	return used, errors.Join(c.addTraffic(ctx, &used.waiting), c.addTraffic(ctx, &used.copying))
}

// newestBase returns the txid of a worker's newest complete base snapshot, or 0.
func (c *changingCluster) newestBase(dir string) (newest batch.Txid) {
	entries, _ := os.ReadDir(filepath.Join(dir, c.name, pebblestate.BasesDir)) // there may be none
	for _, e := range entries {
		if txid, err := strconv.ParseUint(e.Name(), 10, 64); err == nil {
			newest = max(newest, batch.Txid(txid))
		}
	}
	return newest
}

func (c *changingCluster) commonBase() batch.Txid {
	return min(c.newestBase(c.dirs[0]), c.newestBase(c.dirs[1]))
}

// awaitBatch waits until one of the current workers is the master, and has committed a record that was produced after that.
func (c *changingCluster) awaitBatch(ctx context.Context) error {
	err := c.await(ctx, "a new worker is the master", func(all []api.Status) bool {
		leader := slices.IndexFunc(all, func(st api.Status) bool { return st.Role == "leader" })
		c.master = max(leader, 0)
		return leader >= 0
	})
	if err != nil {
		return err
	}
	c.records++
	probe := &kgo.Record{Topic: c.name + "-probes", Value: []byte(`{"id":1}`)}
	if err := c.client.ProduceSync(ctx, probe).FirstErr(); err != nil {
		return err
	}
	return c.await(ctx, "a batch has committed, and each worker has half of the slots", func(all []api.Status) bool {
		st := all[c.master]
		var committed int64
		for _, p := range st.Partitions {
			committed += max(p.Committed, 0)
		}
		own := 0
		for _, slot := range st.Cluster.Slots {
			if slot.Phase != "ready" {
				return false
			}
			if slot.Worker == st.Cluster.Worker {
				own++
			}
		}
		return committed == c.records && own == c.slots/2
	})
}

// await polls the statuses of the current workers until a condition holds, or a worker has ended.
func (c *changingCluster) await(ctx context.Context, what string, holds func([]api.Status) bool) error {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	err := poll(ctx, changePoll, changeLimit, func() error {
		for _, w := range c.workers {
			if w.hasEnded() {
				stop()
				return errors.New("a worker has ended")
			}
		}
		all, err := c.statuses(ctx)
		if err == nil && !holds(all) {
			return errors.New("it has not happened")
		}
		return err
	})
	if err != nil {
		return fmt.Errorf("waiting until %s: %w\n%s\n%s", what, err, tail(c.workers[0].log), tail(c.workers[1].log))
	}
	return nil
}

func (c *changingCluster) statuses(ctx context.Context) (all []api.Status, _ error) {
	for i, dir := range c.dirs {
		if i == len(c.clients) {
			client, err := api.Dial(filepath.Join(dir, c.name))
			if err != nil {
				return nil, err
			}
			c.clients = append(c.clients, client)
		}
		st, err := c.clients[i].Status(ctx)
		if err != nil || st.Cluster == nil {
			return nil, errors.Join(fmt.Errorf("worker %d has not started", i+1), err)
		}
		all = append(all, st)
	}
	return all, nil
}

// measure returns the CPU time of the current workers while work runs.
func (c *changingCluster) measure(work func() error) (used changeCost, err error) {
	used.began = time.Now()
	used.cost, err = c.costOf(c.workers, work)
	used.ended = time.Now()
	return used, err
}

func (c *changingCluster) addTraffic(ctx context.Context, used *changeCost) (err error) {
	used.megabytes, err = c.traffic.megabytes(ctx, used.began, used.ended)
	return err
}

// runningSince returns when the master was about to begin its first batch, from its log.
func (c *changingCluster) runningSince() (time.Time, error) {
	log, err := os.ReadFile(c.workers[c.master].log)
	if err != nil {
		return time.Time{}, err
	}
	for line := range bytes.Lines(log) {
		var event struct {
			Message string    `json:"@message"`
			Time    time.Time `json:"@timestamp"`
		}
		if json.Unmarshal(line, &event) == nil && event.Message == "running" {
			return event.Time, nil
		}
	}
	return time.Time{}, errors.New("the master's log does not say when it began to run")
}
