//go:build realkafka && realsql

package processtest

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/tridentd/tridentd/internal/test/testenv"
)

var editSteps = flag.Int("edits.steps", 8, "the number of steps for each seed of TestRandomEdits")

// A mode is a way to deploy a pipeline. The seeds take turns with the modes.
type mode string

const (
	alone       mode = "alone"
	withStandby mode = "standby"
	onCluster   mode = "cluster"
)

var modes = []mode{alone, withStandby, onCluster}

// TestRandomEdits interleaves writes, edits of the file, kills and takeovers. After each step, every view and sink must
// equal PostgreSQL's answer, and a savepoint and a replay must work. So must every answer that a process gives during a
// step: see edits_moments_test.go. A seed fixes the steps, but not their timing.
//
// To extend it, add an entry to stepKinds, editKinds, shapes or checks.
func TestRandomEdits(t *testing.T) {
	t.Parallel()
	seeds := len(modes)
	if testenv.Full() {
		seeds = 300
	}
	kafka := testenv.Kafka(t)
	database := testenv.Postgres(t).Database(t, testenv.CollationC)
	edits := newTally(t)
	for _, seed := range testenv.Seeds(t, seeds) {
		m := modes[seed%uint64(len(modes))]
		t.Run(fmt.Sprintf("%s-%d", m, seed), func(t *testing.T) {
			t.Parallel()
			s := &scenario{t: t, mode: m, rng: rand.New(rand.NewPCG(seed, 0)), edits: edits}
			s.sharesJoins = seed%5 == 0
			s.data = newDataset(t, kafka, database)
			s.run()
		})
	}
}

// scenario is the run of one seed.
type scenario struct {
	t     *testing.T
	mode  mode
	rng   *rand.Rand
	data  *dataset
	edits *tally
	// sharesJoins makes most queries join the same table by the same key.
	sharesJoins bool
	// follows makes the pipeline import its tables and most of its views: see edits_followed_test.go.
	follows bool

	file     *sqlFile   // the version that runs
	applying *sqlFile   // the version of the edit in progress, or nil
	passing  []*sqlFile // the other versions that may run during that edit
	detours  int        // see reloadTwice
	replicas []*replica
	replayer *replica // has replayed the batches of this version; nil if none has yet
	watch    *watch   // of the current step; nil between steps
	step     effects  // of the current step
}

// effects tells the checks what a step has done.
type effects struct {
	wrote  bool // rows of the pipeline's tables have changed
	edited bool // another version runs
}

func (s *scenario) run() {
	s.createTables()
	s.file = s.firstFile()
	s.t.Logf("the first version:\n%s", s.file)
	if s.follows {
		s.data.exec(dropViews + s.file.createViews())
	}
	s.deploy()
	s.check()
	for range *editSteps - 1 {
		s.take(s.nextStep())
	}
	s.take(writeStep) // what an edit has broken may show only in later batches
}

func (s *scenario) take(kind stepKind) {
	s.t.Logf("step: %s", kind.name)
	s.step = effects{}
	s.watching(func() { kind.take(s) })
	s.check()
}

func (s *scenario) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

// await polls until a check succeeds.
func (s *scenario) await(what string, check func() error) {
	s.t.Helper()
	deadline := time.Now().Add(patience)
	for pause := 20 * time.Millisecond; ; pause = min(2*pause, 500*time.Millisecond) {
		err := check()
		if err == nil {
			return
		}
		if time.Now().After(deadline) {
			s.t.Fatalf("waiting for %s: %v", what, err)
		}
		time.Sleep(pause)
	}
}

func (s *scenario) oneIn(n int) bool { return s.rng.IntN(n) == 0 }

func pick[T any](rng *rand.Rand, from []T) T { return from[rng.IntN(len(from))] }

// tally counts the edits of all seeds by kind. It is safe for concurrent use.
type tally struct {
	mu               sync.Mutex
	applied, refused map[string]int
	reads            map[string]int // the answers that have been checked during steps, by reader
}

// newTally returns a tally that reports when the test ends.
func newTally(t *testing.T) *tally {
	c := &tally{applied: map[string]int{}, refused: map[string]int{}, reads: map[string]int{}}
	t.Cleanup(func() { c.report(t) })
	return c
}

// addRead accepts nil.
func (c *tally) addRead(reader string) {
	if c == nil {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.reads[reader]++
}

func (c *tally) add(kind string, applied bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if applied {
		c.applied[kind]++
	} else {
		c.refused[kind]++
	}
}

// report logs the counts. A refused edit passes, so it also makes sure that refusals have not left the test without effect.
func (c *tally) report(t *testing.T) {
	var lines []string
	var applied, refused int
	for _, kind := range editKinds {
		lines = append(lines, fmt.Sprintf("%s: %d applied, %d refused", kind.name, c.applied[kind.name], c.refused[kind.name]))
		applied += c.applied[kind.name]
		refused += c.refused[kind.name]
	}
	t.Logf("the edits:\n%s", strings.Join(lines, "\n"))
	t.Logf("the answers during steps: %v", c.reads)
	if len(c.reads) == 0 {
		t.Error("every read during a step has failed")
	}
	if refused > max(applied, 2**editSteps) {
		t.Errorf("%d of %d edits were refused", refused, applied+refused)
	}
}
