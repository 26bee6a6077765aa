//go:build realkafka

package processtest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/test/testenv"
	"github.com/tridentd/tridentd/server"
)

const (
	patience = 3 * time.Minute
	// sharedLease is the shortest session timeout that a broker accepts by default.
	sharedLease = 6 * time.Second
)

// cluster is a pipeline and the processes that run it.
type cluster struct {
	t       *testing.T
	kafka   *testenv.KafkaServer
	brokers []string // as the workers and commands reach them
	client  *kgo.Client
	name    string // of the pipeline, and the prefix of its topics
	file    string
	logs    string
	slots   int    // 0 for one leader with standbys
	program string // that new processes run; empty for this build

	patience time.Duration // of await
	trapped  series        // what the traps of new workers hold; may be nil

	workers []*worker // those that should be running
	started int
}

// worker is a process with its own data directory and network.
type worker struct {
	name, dir, log string
	cmd            *exec.Cmd
	link           *link
	exited         chan struct{}
	isolated       bool // paused or cut off
}

// newCluster writes a pipeline with the given streams and sinks over the source `events`, and starts nothing.
func newCluster(t *testing.T, k *testenv.KafkaServer, slots int, lease time.Duration, body string) *cluster {
	c := &cluster{t: t, kafka: k, brokers: k.Brokers(), name: testenv.Unique("cluster"), slots: slots, logs: *logDir}
	c.patience = patience
	if c.logs == "" {
		c.logs = t.TempDir()
	}
	var err error
	c.client, err = kgo.NewClient(kgo.SeedBrokers(k.Brokers()...), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	c.must(err)
	t.Cleanup(c.close)
	k.TopicNamed(t, c.topic("events"), partitions, nil)
	c.file = filepath.Join(t.TempDir(), "pipeline.yaml")
	text := fmt.Sprintf(`pipeline: NAME
connections: {kafka: {brokers: ["${BROKERS}"]}}
ledger: {kafka: {lease: %s}}
batch: {interval: 200ms, retries: {max: 1s}}
sources:
  events:
    kafka: {topics: [NAME-events]}
    decode: json
    types: {id: int, user: int, amount: int, order: int, note: string, at: timestamp_ms}
    time: {field: at, lateness: 0s, idle: 24h}
`, lease) + body
	if slots > 0 {
		text += fmt.Sprintf("\ncluster: {slots: %d}\n", slots)
	}
	c.must(os.WriteFile(c.file, []byte(strings.ReplaceAll(text, "NAME", c.name)), 0o644))
	return c
}

func (c *cluster) must(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

func (c *cluster) topic(name string) string { return c.name + "-" + name }

// internalTopics returns the names of the ledger's, the slots' and the exchange topic.
func (c *cluster) internalTopics() (ledger, slots, exchange string) {
	prefix := "tridentd." + c.name
	return prefix + ".journal", fmt.Sprint(prefix, ".slots-", c.slots), fmt.Sprint(prefix, ".exchange-", c.slots)
}

func (c *cluster) close() {
	for _, w := range slices.Clone(c.workers) {
		if c.t.Failed() {
			c.t.Logf("the log of %s ends:\n%s", w.name, w.tail())
		}
		c.kill(w)
	}
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	ledger, slots, exchange := c.internalTopics()
	if _, err := kadm.NewClient(c.client).DeleteTopics(ctx, ledger, slots, exchange); err != nil {
		c.t.Errorf("deleting the internal topics: %v", err)
	}
	c.client.Close()
}

func (c *cluster) tridentd(brokers string, args ...string) *exec.Cmd {
	self, err := os.Executable()
	c.must(err)
	cmd := exec.Command(cmp.Or(c.program, self), args...)
	cmd.Env = append(os.Environ(), commandVar+"=1", "BROKERS="+brokers, "GOGC=") // the command tunes its collector
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	return cmd
}

// command runs a command with an empty data directory, and returns its output.
func (c *cluster) command(name string, args ...string) string {
	c.t.Helper()
	args = append([]string{name, c.file, "--data", c.t.TempDir()}, args...)
	out, err := c.tridentd(strings.Join(c.brokers, ","), args...).CombinedOutput()
	if err != nil {
		c.t.Fatalf("tridentd %s: %v\n%s", name, err, out)
	}
	return string(out)
}

// start adds a worker with an empty data directory.
func (c *cluster) start(flags ...string) *worker {
	dir := c.t.TempDir()
	c.started++
	w := &worker{
		name: fmt.Sprint("worker-", c.started), dir: dir, link: newLink(c.t, c.brokers),
		exited: make(chan struct{}),
	}
	w.link.setTrap(c.trapped)
	w.log = filepath.Join(c.logs, c.name+"-"+w.name+".log")
	log, err := os.Create(w.log)
	c.must(err)
	defer log.Close()
	args := append([]string{"run", c.file, "--data", dir, "--listen", "127.0.0.1:0"}, flags...)
	w.cmd = c.tridentd(w.link.addrs, args...)
	w.cmd.Stdout, w.cmd.Stderr = log, log
	c.must(w.cmd.Start())
	go func() {
		defer close(w.exited)
		defer w.link.close()
		w.cmd.Wait()
	}()
	c.workers = append(c.workers, w)
	return w
}

func (w *worker) running() bool {
	select {
	case <-w.exited:
		return false
	default:
		return true
	}
}

func (w *worker) output() string {
	text, err := os.ReadFile(w.log)
	if err != nil {
		return err.Error()
	}
	return string(text)
}

func (w *worker) tail() string {
	text := w.output()
	return text[max(0, len(text)-3000):]
}

func (c *cluster) remove(w *worker) {
	c.workers = slices.DeleteFunc(c.workers, func(o *worker) bool { return o == w })
}

// kill ends a worker with SIGKILL, and keeps its directory.
func (c *cluster) kill(w *worker) {
	c.remove(w)
	if errors.Is(w.cmd.Process.Kill(), os.ErrProcessDone) && !c.t.Failed() {
		c.t.Errorf("%s has exited: %v\n%s", w.name, w.cmd.ProcessState, w.tail())
	}
	<-w.exited
}

// stop shuts workers down gracefully.
func (c *cluster) stop(workers ...*worker) {
	c.t.Helper()
	workers = slices.Clone(workers)
	for _, w := range workers {
		c.must(w.cmd.Process.Signal(syscall.SIGTERM))
	}
	for _, w := range workers {
		if code := c.exitOf(w); code != 0 {
			c.t.Fatalf("%s exits with status %d after SIGTERM:\n%s", w.name, code, w.tail())
		}
	}
}

// exitOf waits for a worker's exit status.
func (c *cluster) exitOf(w *worker) int {
	c.t.Helper()
	select {
	case <-w.exited:
	case <-time.After(patience):
		c.t.Fatalf("%s has not exited within %s", w.name, patience)
	}
	c.remove(w)
	return w.cmd.ProcessState.ExitCode()
}

// await polls until a check succeeds. No worker may exit meanwhile.
func (c *cluster) await(what string, check func() error) {
	c.t.Helper()
	for deadline := time.Now().Add(c.patience); ; time.Sleep(200 * time.Millisecond) {
		for _, w := range c.workers {
			if !w.running() {
				c.t.Fatalf("waiting for %s: %s has exited: %v", what, w.name, w.cmd.ProcessState)
			}
		}
		err := check()
		if err == nil {
			return
		}
		if time.Now().After(deadline) {
			c.t.Fatalf("waiting for %s: %v", what, err)
		}
	}
}

// call uses a worker's API.
func (c *cluster) call(w *worker, f func(context.Context, *server.Client) error) error {
	client, err := server.Dial(filepath.Join(w.dir, c.name))
	if err != nil {
		return err
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(c.t.Context(), time.Minute)
	defer cancel()
	return f(ctx, client)
}

func (c *cluster) status(w *worker) (st server.Status, err error) {
	err = c.call(w, func(ctx context.Context, client *server.Client) error {
		st, err = client.Status(ctx)
		return err
	})
	return st, err
}

// settled returns the master if all workers that are not isolated are ready, and each owns a slot.
func (c *cluster) settled() (master *worker, committed batch.Txid, err error) {
	var names []string
	var view server.Status
	for _, w := range c.workers {
		if w.isolated {
			continue
		}
		st, err := c.status(w)
		if err != nil || !st.Ready || st.Cluster == nil {
			return nil, 0, fmt.Errorf("%s is not ready: %q, %v", w.name, st.Reasons, err)
		}
		names = append(names, st.Cluster.Worker)
		if st.Role == "leader" {
			master, view = w, st
		}
	}
	if master == nil {
		return nil, 0, errors.New("there is no master")
	}
	var owners []string
	for _, slot := range view.Cluster.Slots {
		owners = append(owners, slot.Worker)
	}
	slices.Sort(names)
	slices.Sort(owners)
	if !slices.Equal(names, slices.Compact(owners)) {
		return nil, 0, fmt.Errorf("the workers are %q, but the slots are %+v", names, view.Cluster.Slots)
	}
	return master, view.Committed, nil
}

// awaitProgress waits until the cluster has settled and then committed a batch. It returns the master.
func (c *cluster) awaitProgress() (master *worker) {
	c.t.Helper()
	var from *batch.Txid
	c.await("progress", func() (err error) {
		var txid batch.Txid
		if master, txid, err = c.settled(); err != nil {
			return err
		}
		if from == nil {
			from = &txid
		}
		if txid <= *from {
			return fmt.Errorf("%s stays at txid %d", master.name, txid)
		}
		return nil
	})
	return master
}

// awaitIdle waits until the master has committed a batch and has none in flight. It returns the master.
func (c *cluster) awaitIdle() (master *worker) {
	c.t.Helper()
	c.await("an idle master", func() (err error) {
		if master, _, err = c.settled(); err != nil {
			return err
		}
		st, err := c.status(master)
		if err == nil && (len(st.InFlight) > 0 || st.Committed == 0) {
			err = fmt.Errorf("txid %d is committed, and %d batches are in flight", st.Committed, len(st.InFlight))
		}
		return err
	})
	return master
}
