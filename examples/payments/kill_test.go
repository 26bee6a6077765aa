//go:build crash

package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/cli"
	"github.com/tridentd/tridentd/connect/kafka"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/test/child"
	"github.com/tridentd/tridentd/internal/test/testenv"
	"github.com/tridentd/tridentd/server"
	"github.com/tridentd/tridentd/sink/storesink"
)

const (
	// nameVar makes the test binary act as the example's program, with a pipeline of this name.
	nameVar    = "PAYMENTS_TEST_NAME"
	partitions = 3
	lease      = 6 * time.Second // the shortest that a broker accepts by default
	patience   = 3 * time.Minute
)

// The moments of a kill. For the first three, the test creates a file of that name, and the leader kills itself.
const (
	afterWrite     = "after-write"  // the books have a batch that has not committed
	afterAnswer    = "after-answer" // an answer is not recorded yet
	beforeWrite    = "before-write" // the answers are recorded, and the books lack the batch
	atRandom       = "at-random"
	duringRecovery = "during-recovery" // from the previous kill
)

var moments = []string{afterWrite, duringRecovery, afterAnswer, beforeWrite, atRandom}

// setups has the number of processes of each kind of deployment.
var setups = map[string]int{"alone": 1, "standby": 2, "cluster": 3}

func TestKills(t *testing.T) {
	kills := 3
	if testenv.Full() {
		kills = 50
	}
	for name, processes := range setups {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			d := deploy(t, processes)
			for i := range kills {
				d.killAndRestart(moments[i%len(moments)])
			}
			d.awaitProgress()
			d.finish()

			d.service.Close()
			report, err := d.output("replay", "--verify")
			must(t, err)
			want := fmt.Sprintf(" %d records: input changes and final state equal", d.sent)
			if !strings.Contains(strings.ReplaceAll(report, ",", ""), want) {
				t.Errorf("the replay has not verified all %d records", d.sent)
			}
			t.Logf("%d kills, %d payments, %d requests of which %d failed\n%s",
				kills, len(d.model.payments), d.service.requests.Load(), d.service.failures.Load(), report)
		})
	}
}

func TestRolloutOfTheSecondVersion(t *testing.T) {
	if !testenv.Full() {
		t.Skip("it takes minutes; set " + testenv.FullVar + "=1")
	}
	for name, processes := range setups {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			d := deploy(t, processes)
			for range 5 {
				d.awaitProgress()
			}
			d.env = append(d.env, "PAYMENTS_VERSION=2")
			for i := range processes {
				d.replace(i)
			}
			d.awaitBases()
			earlier := d.sent
			d.killAndRestart(duringRecovery)
			d.killAndRestart(afterWrite)
			d.awaitProgress()
			d.finish()

			d.service.Close()
			report, err := d.output("replay", "--verify")
			must(t, err)
			var verified int
			fmt.Sscan(regexp.MustCompile(`\d+ records:`).FindString(strings.ReplaceAll(report, ",", "")), &verified)
			if verified < d.sent-earlier {
				t.Errorf("the replay has not verified the %d records since the rollout:\n%s", d.sent-earlier, report)
			}
			if state, err := d.output("query", "payments"); err != nil || !strings.Contains(state, "held") {
				t.Errorf("the state is not converted: %v\n%.300s", err, state)
			}
		})
	}
}

func TestMain(m *testing.M) {
	name := os.Getenv(nameVar)
	if name == "" {
		os.Exit(m.Run())
	}
	c := fromEnv(name)
	ask := c.Risk
	c.Risk = func(ctx context.Context, accounts []string) (map[string]Verdict, error) {
		defer dieIfAsked(afterAnswer)
		return ask(ctx, accounts)
	}
	c.Books = fatalBooks{c.Books}
	if os.Getenv("KAFKA_BROKERS") != "" {
		c.Options = append(c.Options, engine.WithLedger(engine.Ledger{In: kafka.FromEnv().Journal().Lease(lease)}))
	}
	cli.Main(selectVersion(c))
}

func dieIfAsked(moment string) {
	if os.Remove(moment) == nil {
		syscall.Kill(os.Getpid(), syscall.SIGKILL)
		select {}
	}
}

type fatalBooks struct{ storesink.Store[Entry] }

func (b fatalBooks) Write(ctx context.Context, batch storesink.Batch[Entry]) error {
	dieIfAsked(beforeWrite)
	defer dieIfAsked(afterWrite)
	return b.Store.Write(ctx, batch)
}

// deployment is the example in one process over a file, or over Kafka with a standby or with three workers.
type deployment struct {
	t         *testing.T
	name, dir string
	env       []string
	flags     []string
	processes []*child.Process
	service   *fickleService
	model     *model
	producer  *kgo.Client // nil if the input is a file
	sent      int
}

func deploy(t *testing.T, processes int) *deployment {
	seed := testenv.Seeds(t, 1)[0]
	d := &deployment{
		t: t, name: testenv.Unique("payments"), dir: t.TempDir(),
		service: newFickleService(t, seed), model: newModel(seed),
	}
	d.env = []string{nameVar + "=" + d.name, "RISK_URL=" + d.service.URL}
	switch processes {
	case 1:
		must(t, os.Mkdir(filepath.Join(d.dir, "data"), 0o700))
	case 2:
		d.useKafka()
		d.flags = []string{"--standby"}
	default:
		d.useKafka()
		d.env = append(d.env, "PAYMENTS_CLUSTER=1")
	}
	d.send(d.model.step(10))
	t.Cleanup(func() {
		for i, p := range d.processes {
			p.Kill()
			if t.Failed() {
				t.Logf("the log of process %d ends:\n%s", i, p.Tail())
			}
		}
	})
	for i := range processes {
		d.processes = append(d.processes, d.start(i))
	}
	return d
}

func (d *deployment) useKafka() {
	k := testenv.Kafka(d.t)
	k.TopicNamed(d.t, d.name, partitions, nil)
	d.env = append(d.env, "KAFKA_BROKERS="+k.Addr)
	var err error
	d.producer, err = kgo.NewClient(kgo.SeedBrokers(k.Brokers()...), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	must(d.t, err)
	d.t.Cleanup(d.producer.Close)
}

// send spreads events over the partitions in turn, so those of one payment can overtake each other.
func (d *deployment) send(lines []string) {
	var records []*kgo.Record
	for _, line := range lines {
		partition := int32(d.sent % partitions)
		records = append(records, &kgo.Record{Topic: d.name, Partition: partition, Value: []byte(line)})
		d.sent++
	}
	if d.producer == nil {
		appendLines(d.t, filepath.Join(d.dir, "data", "events.jsonl"), lines)
		return
	}
	must(d.t, d.producer.ProduceSync(d.t.Context(), records...).FirstErr())
}

func (d *deployment) data(process int) string { return filepath.Join(d.dir, fmt.Sprint(process)) }

func (d *deployment) command(process int, args ...string) *exec.Cmd {
	self, err := os.Executable()
	must(d.t, err)
	cmd := exec.Command(self, append(args, "--data", d.data(process))...)
	cmd.Dir = d.dir
	cmd.Env = d.env
	return cmd
}

// start runs a process. go test -artifacts keeps its log.
func (d *deployment) start(process int) *child.Process {
	cmd := d.command(process, append([]string{"run", "--listen", "off"}, d.flags...)...)
	return child.Start(d.t, cmd, filepath.Join(d.t.ArtifactDir(), fmt.Sprint(process, ".log")))
}

// output runs a command in the first process's data directory.
func (d *deployment) output(args ...string) (string, error) {
	var log strings.Builder
	cmd := d.command(0, args...)
	cmd.Stderr = &log
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("%s: %w\n%s%s", args, err, out, &log)
	}
	return string(out), nil
}

// await polls until a check succeeds. No process may exit meanwhile, unless it is killed.
func (d *deployment) await(check func() error) {
	d.t.Helper()
	deadline := time.Now().Add(patience)
	for {
		err := check()
		d.requireNoExit()
		if err == nil {
			return
		}
		if time.Now().After(deadline) {
			d.t.Fatal(err)
		}
		time.Sleep(200 * time.Millisecond)
	}
}

func (d *deployment) requireNoExit() {
	d.t.Helper()
	for i, p := range d.processes {
		current := slices.Equal(p.Cmd.Env, d.env) // an old version stops once the new one has taken over
		if current && !p.Running() && p.Cmd.ProcessState.Exited() {
			d.t.Fatalf("process %d has stopped: %v", i, p.Cmd.ProcessState)
		}
	}
}

func (d *deployment) status(process int) (status server.Status, err error) {
	err = d.processes[process].Call(filepath.Join(d.data(process), d.name), func(c *server.Client) error {
		status, err = c.Status(d.t.Context())
		return err
	})
	return status, err
}

// committed returns the leader's txid, if all processes answer and each worker of a cluster has a slot.
func (d *deployment) committed() (batch.Txid, error) {
	var leader *server.Status
	for i := range d.processes {
		status, err := d.status(i)
		if err != nil {
			return 0, err
		}
		if status.Role == "leader" || len(d.processes) == 1 {
			leader = &status
		}
	}
	if leader == nil || !leader.Ready {
		return 0, errors.New("no leader is ready")
	}
	if leader.Cluster != nil {
		owners := map[string]bool{}
		for _, slot := range leader.Cluster.Slots {
			owners[slot.Worker] = true
		}
		if owners[""] || len(owners) != len(d.processes) {
			return 0, fmt.Errorf("the slots are %+v", leader.Cluster.Slots)
		}
	}
	return leader.Committed, nil
}

// awaitProgress sends events until the deployment has recovered, and has then committed a batch.
func (d *deployment) awaitProgress() {
	d.t.Helper()
	var first batch.Txid
	d.await(func() error {
		d.send(d.model.step(10))
		txid, err := d.committed()
		if err != nil {
			return err
		}
		if first == 0 {
			first = txid
		}
		if txid <= first {
			return fmt.Errorf("the leader stays at txid %d", txid)
		}
		return nil
	})
}

// awaitBases waits until each process has the migration's base snapshot. It runs no command, which would fetch that.
func (d *deployment) awaitBases() {
	d.t.Helper()
	d.await(func() error {
		for i := range d.processes {
			if bases, _ := filepath.Glob(filepath.Join(d.data(i), d.name, "base", "*[0-9]")); bases == nil {
				return fmt.Errorf("process %d has no base snapshot", i)
			}
		}
		return nil
	})
}

func (d *deployment) killAndRestart(moment string) {
	d.t.Helper()
	random := d.model.random
	victim := random.IntN(len(d.processes))
	switch moment {
	case duringRecovery:
		recovery := 200 * time.Millisecond
		if d.producer != nil {
			recovery += lease + time.Second
		}
		time.Sleep(time.Duration(random.Int64N(int64(recovery))))
	case atRandom:
		d.awaitProgress()
		d.send(d.model.step(200))
		time.Sleep(time.Duration(random.IntN(50)) * time.Millisecond)
	default:
		d.awaitProgress()
		must(d.t, os.WriteFile(filepath.Join(d.dir, moment), nil, 0o600))
		d.await(func() error {
			d.send(d.model.step(10))
			victim = slices.IndexFunc(d.processes, func(p *child.Process) bool { return !p.Running() })
			if victim < 0 {
				return fmt.Errorf("no process has reached the moment %s", moment)
			}
			return nil
		})
	}
	d.processes[victim].Kill()
	d.requireNoExit()
	// The first process keeps its disk, so that it can replay all batches.
	if victim > 0 && random.IntN(2) == 0 {
		must(d.t, os.RemoveAll(d.data(victim)))
	}
	d.processes[victim] = d.start(victim)
}

// replace restarts a process gracefully, and sends events until it is ready or a standby.
func (d *deployment) replace(process int) {
	d.t.Helper()
	old := d.processes[process]
	old.Cmd.Process.Signal(syscall.SIGTERM) // it may have stopped already
	<-old.Exited
	d.processes[process] = d.start(process)
	d.await(func() error {
		d.send(d.model.step(10))
		status, err := d.status(process)
		if err == nil && !status.Ready && (status.Role != "standby" || status.Cluster != nil) {
			return fmt.Errorf("process %d is not ready: %q", process, status.Reasons)
		}
		return err
	})
}

// finish moves event time past all deadlines, waits until the results agree with the model, and stops the processes.
func (d *deployment) finish() {
	d.t.Helper()
	for len(d.model.unsent) > 0 {
		d.send(d.model.step(0))
	}
	// This payment waits until each partition has delivered its last event, so agreement shows that all have been read.
	d.model.begin(stories[0])
	d.send(d.model.rest())
	end := d.model.now.Add(time.Hour).Format(time.RFC3339)
	for i := range partitions {
		d.send([]string{fmt.Sprintf(`{"id":"last-%d","kind":"confirm","at":%q}`, i, end)})
	}
	d.await(d.agrees)
	for _, p := range d.processes {
		must(d.t, p.Cmd.Process.Signal(syscall.SIGTERM))
	}
	for _, p := range d.processes {
		<-p.Exited
	}
	must(d.t, d.agrees())
}

func (d *deployment) agrees() error {
	state, err := d.output("query", "payments", "--format", "json")
	if err != nil {
		return err
	}
	entries, err := Books(filepath.Join(d.dir, string(books))).Values(d.t.Context())
	if err != nil {
		return err
	}
	return d.model.check(d.service, entries, state)
}
