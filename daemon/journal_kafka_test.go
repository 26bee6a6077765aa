package daemon_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/daemon"
	"github.com/tridentd/tridentd/server"
	"github.com/tridentd/tridentd/txstate/kafkajournal"
)

const wordsOnKafka = `pipeline: words
connections: {kafka: {brokers: BROKERS}}
ledger: {kafka: {lease: 60s}}
sources: {in: {kafka: {topics: [t]}, decode: string}}
streams: {counts: {from: in, steps: [{group_by: value}, {aggregate: {n: count()}}]}}
`

// replica is the same job with an empty data directory.
func (j *job) replica() *job {
	other := *j
	other.data = j.t.TempDir()
	return &other
}

// awaitRole waits until the process in the job's directory has a role and has reached a txid.
func (j *job) awaitRole(role string, txid int64) {
	j.t.Helper()
	j.await(role, func(st *server.Status) bool { return st.Role == role && int64(st.Committed) >= txid })
}

func TestKafkaJournalNeedsNoDirectory(t *testing.T) {
	t.Parallel()
	b := fakeBrokers(t)
	b.topic("t", 1)
	j := newJob(t, b, wordsOnKafka)
	b.produce("t", "a", "b")
	j.replica().run(0)
	b.produce("t", "a")
	j.replica().run(0)
	j.holds("counts", "a,2", "b,1")

	j.rewrite(b, strings.Replace(wordsOnKafka, "60s", "1s", 1))
	j.refused(2, "group.min.session.timeout.ms")
	j.rewrite(b, strings.Replace(wordsOnKafka, "60s}", "60s}, postgres: {}", 1))
	j.refused(2, "either postgres or kafka")
}

func TestAnEmptyReplicaStartsFirstAfterAJournalIsAdded(t *testing.T) {
	t.Parallel()
	addJournal := func(t *testing.T) (*job, *brokers) {
		t.Helper()
		b := fakeBrokers(t)
		b.topic("t", 1)
		j := newJob(t, b, strings.Replace(wordsOnKafka, "ledger: {kafka: {lease: 60s}}\n", "", 1))
		b.produce("t", "a", "b")
		j.run(0)
		b.deleteBelow("t", -1) // only the store has these records now
		j.rewrite(b, wordsOnKafka)
		return j, b
	}
	t.Run("its refusal leaves the journal empty", func(t *testing.T) {
		j, b := addJournal(t)
		empty := j.replica()
		empty.haltsWith(batch.CodeStoreMissing)
		empty.failsWith(batch.CodeStoreMissing, empty.runArgs("--standby")...)
		b.produce("t", "a")
		j.run(0)
		empty.run(0)
		empty.holds("counts", "a,2", "b,1")
	})
	t.Run("if it has begun the journal, the directory with the data replaces it", func(t *testing.T) {
		j, _ := addJournal(t)
		j.replica().run(0, "--fresh")
		j.run(0)
		j.replica().holds("counts", "a,1", "b,1")
	})
}

func TestRemedyForStoreDamagedByALostKafkaJournal(t *testing.T) {
	t.Parallel()
	b, topic := fakeBrokers(t), kafkajournal.Name("words")
	b.topic("t", 1)
	stale := newJob(t, b, wordsOnKafka)
	b.produce("t", "a")
	stale.run(0)
	b.produce("t", "a", "b")
	recent := stale.replica()
	recent.run(0)
	seed := filepath.Join(recent.store(), "SEED")
	choose := func() {
		if err := os.WriteFile(seed, nil, 0o600); err != nil {
			t.Fatal(err)
		}
	}

	b.drop(topic)
	stale.haltsWith(batch.CodeStoreDamaged).says("was deleted", "at txid 1,")
	recent.haltsWith(batch.CodeStoreDamaged).says("was deleted", "at txid 2,", seed)
	choose()
	b.produce("t", "b")
	recent.run(0)
	stale.haltsWith(batch.CodeStoreForeign)
	recent.replica().holds("counts", "a,2", "b,2")

	b.deleteBelow(topic, -1) // up to its end
	recent.haltsWith(batch.CodeStoreDamaged).says("were deleted", "delete the topic", "SEED")
	b.drop(topic)
	recent.haltsWith(batch.CodeStoreDamaged).says(seed) // the first choice has been used up
	choose()
	b.produce("t", "c")
	recent.run(0)
	recent.replica().holds("counts", "a,2", "b,2", "c,1")
}

func TestCommandsDoNotSeedALostKafkaJournal(t *testing.T) {
	t.Parallel()
	b, topic := fakeBrokers(t), kafkajournal.Name("words")
	b.topic("t", 1)
	j := newJob(t, b, wordsOnKafka)
	savepoint := func(args ...string) {
		t.Helper()
		var out lockedBuffer
		args = append([]string{"savepoint", args[0], j.file, "--data", j.data}, args[1:]...)
		if code := daemon.Execute(t.Context(), args, &out, &out); code != 0 {
			t.Fatalf("%q: exit %d\n%s", args, code, out.String())
		}
	}
	b.produce("t", "a")
	j.run(0)
	savepoint("create", "--name", "first")

	b.drop(topic)
	seed := filepath.Join(j.store(), "SEED")
	_, errs := j.offsets(1, "reset", "--to", "0", "--yes")
	j.tells(errs, "was deleted", seed)
	if err := os.WriteFile(seed, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	j.offsets(0, "reset", "--to", "0", "--yes")
	if _, err := os.Stat(seed); err == nil {
		t.Error("the choice has not been used up")
	}
	j.run(0)
	j.replica().holds("counts", "a,2")

	b.drop(topic)
	savepoint("restore", "first", "--replace")
	j.replica().holds("counts", "a,1")
}
