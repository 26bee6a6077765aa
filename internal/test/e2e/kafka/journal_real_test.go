//go:build realkafka

package kafka_test

import (
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/tridentd/tridentd/internal/test/e2e"
	"github.com/tridentd/tridentd/internal/test/testenv"
	"github.com/tridentd/tridentd/server"
)

// TestKafkaJournalFailover kills and pauses leaders in the middle of a backlog. Each successor is a standby that started
// with an empty directory, and the directory of a killed leader is deleted.
func TestKafkaJournalFailover(t *testing.T) {
	t.Parallel()
	const words, perRound = 7, 350
	rounds := 2
	if testenv.Full() {
		rounds = 20
	}
	k, rng := testenv.Kafka(t), rand.New(rand.NewPCG(20261226, 1))
	b, topic := e2e.ConnectBrokers(t, k.Brokers()), k.Topic(t, "words", 1, nil)
	text := strings.NewReplacer("words", topic, "[t]", "["+topic+"]", "60s", "6s").Replace(e2e.WordsOnKafka)
	at := e2e.NewJob(t, b, text+"batch: {max_records: 10}\n")
	leader := at.Spawn(at.RunArgs("--standby")...)
	at.AwaitRole("leader", 0)

	terminate := func(p *e2e.Process) {
		p.Signal(syscall.SIGTERM)
		if code := p.Exit(e2e.Patience); code != 0 {
			t.Errorf("exit %d\n%s", code, p.Log.String())
		}
	}
	var values []string
	for i := range perRound {
		values = append(values, fmt.Sprint("w", i%words))
	}
	for round := range rounds {
		next := at.Replica()
		standby := next.Spawn(next.RunArgs("--standby")...)
		b.Produce(topic, values...)
		// A stall of the machine can make the standby lead early, so either process may report the progress.
		reached := int64(round*perRound + 1 + rng.IntN(perRound/2))
		awaitAny(t, func(st *server.Status) bool { return e2e.CommittedOffsets(*st) >= reached }, at, next)
		paused := round%2 == 1
		if paused {
			leader.Signal(syscall.SIGSTOP)
		} else {
			leader.Signal(syscall.SIGKILL)
			leader.Exit(e2e.Patience)
			if err := os.RemoveAll(at.Data); err != nil {
				t.Fatal(err)
			}
		}
		next.AwaitNext(int64((round + 1) * perRound))
		if paused {
			leader.Signal(syscall.SIGCONT)
			awaitAny(t, func(*server.Status) bool {
				return strings.Contains(leader.Log.String(), "waiting for the lock again")
			}, next)
			terminate(leader)
		}
		at, leader = next, standby
	}
	terminate(leader)

	var want []string
	for i := range words {
		want = append(want, fmt.Sprintf("w%d,%d", i, rounds*perRound/words))
	}
	fresh := at.Replica()
	if got := fresh.Rows("counts"); !slices.Equal(got, want) {
		t.Errorf("totals %q, want %q", got, want)
	}
	code, out, errs := fresh.Command("replay", "--verify")
	if code != 0 || !strings.Contains(out+errs, "final state equal") {
		t.Errorf("replay: exit %d\n%s%s", code, out, errs)
	}
}

// awaitAny waits until the status of one of the jobs is accepted.
func awaitAny(t *testing.T, ok func(*server.Status) bool, jobs ...*e2e.Job) {
	t.Helper()
	for deadline := time.Now().Add(e2e.Patience); time.Now().Before(deadline); time.Sleep(10 * time.Millisecond) {
		for _, j := range jobs {
			if st, answered := j.Status(); answered && ok(&st) {
				return
			}
		}
	}
	t.Fatalf("no progress within %s", e2e.Patience)
}
