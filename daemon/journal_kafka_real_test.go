//go:build realkafka

package daemon_test

import (
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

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
	b, topic := connect(t, k.Brokers()), k.Topic(t, "words", 1, nil)
	text := strings.NewReplacer("words", topic, "[t]", "["+topic+"]", "60s", "6s").Replace(wordsOnKafka)
	at := newJob(t, b, text+"batch: {max_records: 10}\n")
	leader := at.spawn(at.runArgs("--standby")...)
	at.awaitRole("leader", 0)

	terminate := func(p *process) {
		p.signal(syscall.SIGTERM)
		if code := p.exit(patience); code != 0 {
			t.Errorf("exit %d\n%s", code, p.errs.String())
		}
	}
	var values []string
	for i := range perRound {
		values = append(values, fmt.Sprint("w", i%words))
	}
	for round := range rounds {
		next := at.replica()
		standby := next.spawn(next.runArgs("--standby")...)
		b.produce(topic, values...)
		// A stall of the machine can make the standby lead early, so either process may report the progress.
		reached := int64(round*perRound + 1 + rng.IntN(perRound/2))
		awaitAny(t, func(st *server.Status) bool { return committed(*st) >= reached }, at, next)
		paused := round%2 == 1
		if paused {
			leader.signal(syscall.SIGSTOP)
		} else {
			leader.signal(syscall.SIGKILL)
			leader.exit(patience)
			if err := os.RemoveAll(at.data); err != nil {
				t.Fatal(err)
			}
		}
		next.awaitNext(int64((round + 1) * perRound))
		if paused {
			leader.signal(syscall.SIGCONT)
			awaitAny(t, func(*server.Status) bool {
				return strings.Contains(leader.errs.String(), "waiting for the lock again")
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
	fresh := at.replica()
	if got := fresh.rows("counts"); !slices.Equal(got, want) {
		t.Errorf("totals %q, want %q", got, want)
	}
	code, out, errs := fresh.command("replay", "--verify")
	if code != 0 || !strings.Contains(out+errs, "final state equal") {
		t.Errorf("replay: exit %d\n%s%s", code, out, errs)
	}
}

// awaitAny waits until the status of one of the jobs is accepted.
func awaitAny(t *testing.T, ok func(*server.Status) bool, jobs ...*job) {
	t.Helper()
	for deadline := time.Now().Add(patience); time.Now().Before(deadline); time.Sleep(10 * time.Millisecond) {
		for _, j := range jobs {
			if st, answered := j.status(); answered && ok(&st) {
				return
			}
		}
	}
	t.Fatalf("no progress within %s", patience)
}
