package pages

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"

	"github.com/tridentd/tridentd/emitter/kafka"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/test/child"
	"github.com/tridentd/tridentd/internal/test/testenv"
	"github.com/tridentd/tridentd/sink"
	"github.com/tridentd/tridentd/sink/filesink"
	"github.com/tridentd/tridentd/txstate/kafkajournal"
)

// victimVar makes the test binary run the victim that its value describes.
const victimVar = "TRIDENTD_TEST_PAGES_VICTIM"

func TestMain(m *testing.M) {
	text := os.Getenv(victimVar)
	if text == "" {
		os.Exit(m.Run())
	}
	var v victim
	must(0, json.Unmarshal([]byte(text), &v))
	panic(fmt.Sprint("the run has ended before the kill: ", v.run()))
}

// victim is a process that is killed while it has batches in flight.
type victim struct {
	Seed      uint64
	Brokers   []string // of the journal, if there is one
	Data, Out string
	Count     int64
	KillAt    int64 // the number of the output before which it is killed
}

const lease = 3 * time.Second

func (v victim) life(t *testing.T) *life {
	l := &life{t: t, seed: v.Seed, padding: strings.Repeat("p", pagedPadding), updater: "timers", batchSize: 30, failEvery: 7}
	l.open = func() (sink.Sink, error) {
		return filesink.New(filesink.Config{Pipeline: "test", Sink: "out", Dir: v.Out})
	}
	if v.Brokers != nil {
		journal := kafkajournal.New(kafka.Config{Brokers: v.Brokers, Timeout: time.Minute}).Lease(lease)
		l.options = append(l.options, engine.WithLedger(engine.Ledger{In: journal}))
	}
	return l
}

// run closes file 3 before the first output, and then waits for the end of the standard input.
func (v victim) run() error {
	l := v.life(nil)
	pause := sync.OnceFunc(func() {
		must(0, os.NewFile(3, "paused").Close())
		must(io.ReadAll(os.Stdin))
	})
	l.beforeOutput = func() {
		pause()
		if l.calls.Load() >= v.KillAt {
			must(0, syscall.Kill(os.Getpid(), syscall.SIGKILL))
		}
	}
	return engine.Run(context.Background(), l.pipeline(v.Count), engine.Options{DataDir: v.Data, UntilCaughtUp: true})
}

// kill runs the victim until it is killed. It calls whilePaused once the victim is the leader and has work to do.
func (v victim) kill(t *testing.T, whilePaused func()) {
	paused, pausedEnd, err := os.Pipe()
	must(0, err)
	defer paused.Close()
	cmd := exec.CommandContext(t.Context(), must(os.Executable()))
	cmd.Env = append(os.Environ(), victimVar+"="+string(must(json.Marshal(v))))
	cmd.ExtraFiles = []*os.File{pausedEnd}
	resume := must(cmd.StdinPipe())
	p := child.Start(t, cmd, filepath.Join(t.TempDir(), "log"))
	must(0, pausedEnd.Close())
	must(io.ReadAll(paused))
	if !p.Running() {
		t.Fatal(p.Tail())
	}
	whilePaused()
	must(0, resume.Close())
	<-p.Exited
	if cmd.ProcessState.Sys().(syscall.WaitStatus).Signal() != syscall.SIGKILL {
		t.Fatal(p.Tail())
	}
}

// restart kills the victim, and processes the rest of its input on its disk.
func (v victim) restart(t *testing.T) {
	v.kill(t, func() {})
	l := v.life(t)
	l.run(l.pipeline(v.Count), engine.Options{DataDir: v.Data})
}

// failOver kills the victim while a standby follows it. The standby processes the rest of its input.
func (v victim) failOver(t *testing.T, standbyData string) {
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	var standby *engine.Handle
	v.kill(t, func() {
		standby = must(engine.Start(ctx, v.life(t).pipeline(v.Count), engine.Options{DataDir: standbyData, Standby: true}))
	})
	if err := standby.WaitCaughtUp(ctx); err != nil {
		t.Error(err)
	}
	standby.Drain()
	if err := standby.Wait(); err != nil {
		t.Fatal(err)
	}
}

func (v victim) results() (lines []string) {
	for _, name := range must(filepath.Glob(filepath.Join(v.Out, "out-*"))) {
		for line := range strings.Lines(string(must(os.ReadFile(name)))) {
			lines = append(lines, strings.TrimSuffix(line, "\n"))
		}
	}
	slices.Sort(lines)
	return lines
}

func TestPagesEqualPlainRowsAfterKills(t *testing.T) {
	const kills = 2
	for _, seed := range testenv.Seeds(t, 1) {
		want := plainResults(t, seed)
		for _, withStandby := range []bool{false, true} {
			t.Run(fmt.Sprint("standby=", withStandby, "/", seed), func(t *testing.T) {
				t.Parallel()
				rng := rand.New(rand.NewPCG(seed, 3))
				v := victim{Seed: seed, Data: t.TempDir(), Out: t.TempDir()}
				if withStandby {
					broker := must(kfake.NewCluster(kfake.NumBrokers(1), kfake.GroupMinSessionTimeout(lease)))
					defer broker.Close()
					v.Brokers = broker.ListenAddrs()
				}
				standbyData := t.TempDir()
				for range kills {
					v.Count += events / kills
					v.KillAt = 10 + rng.Int64N(35) // of 50 batches
					if withStandby {
						v.failOver(t, standbyData)
					} else {
						v.restart(t)
					}
				}
				l := v.life(t)
				l.run(l.pipeline(events), engine.Options{DataDir: v.Data})
				if n := pagesIn(t, v.Data); n < 100 {
					t.Errorf("the store has only %d pages", n)
				}
				l.run(l.pipeline(events), engine.Options{DataDir: v.Data, Drain: true})
				if got := v.results(); !slices.Equal(got, want) {
					t.Errorf("%d results differ from the %d of plain rows", len(got), len(want))
				}
			})
		}
	}
}
