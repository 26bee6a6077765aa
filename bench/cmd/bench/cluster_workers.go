package main

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	api "github.com/tridentd/tridentd/server"
)

// crew is the tridentd processes that run one pipeline: a cluster, or a single process.
type crew struct {
	*bench
	name, dir string // of the pipeline
	binary    string
	token     string
	workers   []*child
	clients   []*api.Client
	master    int
	profiling sync.WaitGroup
}

// newCrew reserves a name and a directory. The caller calls end.
func (b *bench) newCrew() (*crew, error) {
	b.runs++
	c := &crew{bench: b, binary: b.nexmark.tridentd, name: fmt.Sprintf("bench-crew-%d-%d", os.Getpid(), b.runs)}
	c.dir = filepath.Join(b.dir, c.name)
	return c, os.MkdirAll(c.dir, 0o755)
}

func (c *crew) file() string           { return filepath.Join(c.dir, "pipeline.yaml") }
func (c *crew) data(worker int) string { return filepath.Join(c.dir, fmt.Sprint("worker-", worker)) }

// launch starts a pipeline, given without its name, and returns when all workers are ready and own their share of the
// slots. One worker runs it without a cluster, with its ledger on the local disk.
func (c *crew) launch(ctx context.Context, label, pipeline string, workers int, env ...string) error {
	pipeline = "pipeline: " + c.name + "\n" + pipeline
	if workers > 1 {
		pipeline += fmt.Sprintf("connections: {kafka: {brokers: [%q]}}\ncluster: {slots: %d}\n",
			c.kafka.address, clusterSlots)
	}
	if err := os.WriteFile(c.file(), []byte(pipeline), 0o644); err != nil {
		return err
	}
	return c.launchWith(ctx, label, workers, env, c.file())
}

// launchWith is launch for a pipeline that the arguments of the command run define.
func (c *crew) launchWith(ctx context.Context, label string, workers int, env []string, runArgs ...string) error {
	c.token = rand.Text()
	tokenFile := filepath.Join(c.dir, "token")
	if err := os.WriteFile(tokenFile, []byte(c.token), 0o600); err != nil {
		return err
	}
	for i := range workers {
		args := slices.Concat([]string{"env", "-u", "GOGC", "-u", "GOMEMLIMIT"}, env, []string{
			c.binary, "run", "--data", c.data(i), "--listen", "127.0.0.1:0",
			"--pprof", "--token-file", tokenFile,
		}, runArgs)
		w, err := c.start(ctx, c.data(i)+".log", args...)
		if err != nil {
			return err
		}
		c.workers = append(c.workers, w)
	}
	if err := poll(ctx, 100*time.Millisecond, extraLimit, func() error { return c.ready(ctx) }); err != nil {
		return fmt.Errorf("%w\n%s", err, tail(c.workers[0].log))
	}
	if c.profiles == "" {
		return nil
	}
	for i, client := range c.clients {
		st, err := client.Status(ctx)
		if err != nil {
			return err
		}
		file := filepath.Join(c.profiles, fmt.Sprintf("cluster-%s-%d-of-%d-%s.pprof", label, i+1, workers,
			cmp.Or(st.Role, "alone")))
		c.profiling.Go(func() {
			if err := saveProfile(ctx, st.Listen, c.token, file); err != nil {
				c.say("%s: %v", file, err)
			}
		})
	}
	return nil
}

// poll repeats a check until it succeeds, and returns its last error after a time limit.
func poll(ctx context.Context, every, limit time.Duration, check func() error) error {
	for deadline := time.Now().Add(limit); ; time.Sleep(every) {
		if err := check(); err == nil || ctx.Err() != nil || time.Now().After(deadline) {
			return err
		}
	}
}

func (c *crew) ready(ctx context.Context) error {
	for i := len(c.clients); i < len(c.workers); i++ {
		client, err := api.Dial(filepath.Join(c.data(i), c.name))
		if err != nil {
			return err
		}
		c.clients = append(c.clients, client)
	}
	for i, client := range c.clients {
		st, err := client.Status(ctx)
		if err != nil || !st.Ready {
			return errors.Join(fmt.Errorf("worker %d is not ready: %q", i+1, st.Reasons), err)
		}
		if st.Cluster == nil {
			continue
		}
		if st.Role == "leader" {
			c.master = i
		}
		owned := 0
		for _, slot := range st.Cluster.Slots {
			if slot.Worker == st.Cluster.Worker {
				owned++
			}
		}
		if owned != clusterSlots/len(c.workers) {
			return fmt.Errorf("worker %d owns %d slots", i+1, owned)
		}
	}
	return nil
}

// saveProfile records a worker's CPU profile until it stops.
func saveProfile(ctx context.Context, address, token, file string) error {
	url := "http://" + address + "/debug/pprof/profile?seconds=300"
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return err
	}
	req.Header.Set("Authorization", "Bearer "+token)
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	profile, err := io.ReadAll(resp.Body)
	if err != nil || resp.StatusCode != http.StatusOK {
		return errors.Join(fmt.Errorf("the worker answers %s", resp.Status), err)
	}
	return os.WriteFile(file, profile, 0o644)
}

// committed returns the number of records that have been committed, and the master's status.
func (c *crew) committed(ctx context.Context) (records int64, st api.Status, err error) {
	st, err = c.clients[c.master].Status(ctx)
	for _, p := range st.Partitions {
		records += max(p.Committed, 0)
	}
	return records, st, err
}

// cost is what a group of processes used to drain a backlog.
type cost struct {
	cpu       []float64 // seconds, by process; a cluster's master comes first
	broker    float64
	batches   int64
	disturbed bool
}

func (c cost) total() (sum float64) {
	for _, cpu := range c.cpu {
		sum += cpu
	}
	return sum
}

// costOf measures processes while work runs.
func (b *bench) costOf(processes []*child, work func() error) (c cost, err error) {
	c.cpu = make([]float64, len(processes))
	read := func(sign float64) (usage, error) {
		u, err := b.usage(0)
		for i, p := range processes {
			t, e := processorTime(p.cmd.Process.Pid)
			c.cpu[i] = c.cpu[i] + sign*t.Seconds()
			u.own = u.own + t
			err = errors.Join(err, e)
		}
		return u, err
	}
	before, err := read(-1)
	if err != nil {
		return c, err
	}
	if err := work(); err != nil {
		return c, err
	}
	after, err := read(1)
	c.broker, c.disturbed = (after.servers - before.servers).Seconds(), others(before, after) > quietShare
	return c, err
}

// drain pauses the pipeline while load builds a backlog, and measures it from then until the backlog is committed.
func (c *crew) drain(ctx context.Context, load func() (records int64, err error)) (cost, error) {
	master := c.clients[c.master]
	if _, err := master.Pause(ctx); err != nil {
		return cost{}, err
	}
	want, err := load()
	if err := errors.Join(err, c.waitQuiet(ctx)); err != nil {
		return cost{}, err
	}
	var last api.Status
	used, err := c.costOf(slices.Concat(c.workers[c.master:], c.workers[:c.master]), func() error {
		if _, err := master.Resume(ctx); err != nil {
			return err
		}
		return poll(ctx, 50*time.Millisecond, runLimit, func() (err error) {
			var n int64
			if n, last, err = c.committed(ctx); err == nil && n != want {
				err = fmt.Errorf("%d of %d records are committed\n%s", n, want, tail(c.workers[c.master].log))
			}
			return err
		})
	})
	used.batches = int64(last.Committed)
	return used, err
}

// stopAll stops the workers, the master last, so that no other takes over.
func (c *crew) stopAll() (err error) {
	for _, client := range c.clients {
		client.Close()
	}
	if len(c.workers) > 0 {
		for _, w := range slices.Concat(c.workers[c.master+1:], c.workers[:c.master+1]) {
			err = errors.Join(err, w.stop())
		}
	}
	c.profiling.Wait()
	c.workers, c.clients = nil, nil
	return err
}

// end stops the workers, and removes their files and all topics whose names begin with the pipeline's.
func (c *crew) end(ctx context.Context) error {
	ctx = context.WithoutCancel(ctx)
	err := errors.Join(c.stopAll(), c.dropTopics(ctx, c.name+"-"), c.dropTopics(ctx, "tridentd."+c.name+"."))
	if c.keepRuns {
		return err
	}
	return errors.Join(err, os.RemoveAll(c.dir))
}
