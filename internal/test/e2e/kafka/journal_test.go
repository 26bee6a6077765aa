package kafka_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/daemon"
	"github.com/tridentd/tridentd/internal/test/e2e"
	"github.com/tridentd/tridentd/txstate/kafkajournal"
)

func TestKafkaJournalNeedsNoDirectory(t *testing.T) {
	t.Parallel()
	b := e2e.FakeBrokers(t)
	b.Topic("t", 1)
	j := e2e.NewJob(t, b, e2e.WordsOnKafka)
	b.Produce("t", "a", "b")
	j.Replica().Run(0)
	b.Produce("t", "a")
	j.Replica().Run(0)
	j.Holds("counts", "a,2", "b,1")

	j.Rewrite(b, strings.Replace(e2e.WordsOnKafka, "60s", "1s", 1))
	j.Refused(2, "group.min.session.timeout.ms")
	j.Rewrite(b, strings.Replace(e2e.WordsOnKafka, "60s}", "60s}, postgres: {}", 1))
	j.Refused(2, "either postgres or kafka")
}

func TestAnEmptyReplicaStartsFirstAfterAJournalIsAdded(t *testing.T) {
	t.Parallel()
	addJournal := func(t *testing.T) (*e2e.Job, *e2e.Brokers) {
		t.Helper()
		b := e2e.FakeBrokers(t)
		b.Topic("t", 1)
		j := e2e.NewJob(t, b, strings.Replace(e2e.WordsOnKafka, "ledger: {kafka: {lease: 60s}}\n", "", 1))
		b.Produce("t", "a", "b")
		j.Run(0)
		b.DeleteBelow("t", -1) // only the store has these records now
		j.Rewrite(b, e2e.WordsOnKafka)
		return j, b
	}
	t.Run("its refusal leaves the journal empty", func(t *testing.T) {
		j, b := addJournal(t)
		empty := j.Replica()
		empty.HaltsWith(batch.CodeStoreMissing)
		empty.FailsWith(batch.CodeStoreMissing, empty.RunArgs("--standby")...)
		b.Produce("t", "a")
		j.Run(0)
		empty.Run(0)
		empty.Holds("counts", "a,2", "b,1")
	})
	t.Run("if it has begun the journal, the directory with the data replaces it", func(t *testing.T) {
		j, _ := addJournal(t)
		j.Replica().Run(0, "--fresh")
		j.Run(0)
		j.Replica().Holds("counts", "a,1", "b,1")
	})
}

func TestRemedyForStoreDamagedByALostKafkaJournal(t *testing.T) {
	t.Parallel()
	b, topic := e2e.FakeBrokers(t), kafkajournal.Name("words")
	b.Topic("t", 1)
	stale := e2e.NewJob(t, b, e2e.WordsOnKafka)
	b.Produce("t", "a")
	stale.Run(0)
	b.Produce("t", "a", "b")
	recent := stale.Replica()
	recent.Run(0)
	seed := filepath.Join(recent.Store(), "SEED")
	choose := func() {
		if err := os.WriteFile(seed, nil, 0o600); err != nil {
			t.Fatal(err)
		}
	}

	b.Drop(topic)
	stale.HaltsWith(batch.CodeStoreDamaged).Says("was deleted", "at txid 1,")
	recent.HaltsWith(batch.CodeStoreDamaged).Says("was deleted", "at txid 2,", seed)
	choose()
	b.Produce("t", "b")
	recent.Run(0)
	stale.HaltsWith(batch.CodeStoreForeign)
	recent.Replica().Holds("counts", "a,2", "b,2")

	b.DeleteBelow(topic, -1) // up to its end
	recent.HaltsWith(batch.CodeStoreDamaged).Says("were deleted", "delete the topic", "SEED")
	b.Drop(topic)
	recent.HaltsWith(batch.CodeStoreDamaged).Says(seed) // the first choice has been used up
	choose()
	b.Produce("t", "c")
	recent.Run(0)
	recent.Replica().Holds("counts", "a,2", "b,2", "c,1")
}

func TestCommandsDoNotSeedALostKafkaJournal(t *testing.T) {
	t.Parallel()
	b, topic := e2e.FakeBrokers(t), kafkajournal.Name("words")
	b.Topic("t", 1)
	j := e2e.NewJob(t, b, e2e.WordsOnKafka)
	savepoint := func(args ...string) {
		t.Helper()
		var out e2e.LockedBuffer
		args = append([]string{"savepoint", args[0], j.File, "--data", j.Data}, args[1:]...)
		if code := daemon.Execute(t.Context(), args, &out, &out); code != 0 {
			t.Fatalf("%q: exit %d\n%s", args, code, out.String())
		}
	}
	b.Produce("t", "a")
	j.Run(0)
	savepoint("create", "--name", "first")

	b.Drop(topic)
	seed := filepath.Join(j.Store(), "SEED")
	_, errs := j.Offsets(1, "reset", "--to", "0", "--yes")
	j.Tells(errs, "was deleted", seed)
	if err := os.WriteFile(seed, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	j.Offsets(0, "reset", "--to", "0", "--yes")
	if _, err := os.Stat(seed); err == nil {
		t.Error("the choice has not been used up")
	}
	j.Run(0)
	j.Replica().Holds("counts", "a,2")

	b.Drop(topic)
	savepoint("restore", "first", "--replace")
	j.Replica().Holds("counts", "a,1")
}
