//go:build realkafka

package kafkajournal

import (
	"context"
	"testing"
	"time"

	"github.com/tridentd/tridentd/internal/cluster/fabric/fabrictest"
	"github.com/tridentd/tridentd/internal/test/testenv"
	"github.com/tridentd/tridentd/txstate/txstatetest"
)

func TestConformanceOnKafka(t *testing.T) {
	t.Parallel()
	brokers := testenv.Kafka(t).Brokers()
	txstatetest.RunJournal(t, func(t *testing.T) txstatetest.JournalFixture {
		return fixture(t, brokers, testenv.Unique("journal"))
	})
}

func TestFabricOnKafka(t *testing.T) {
	t.Parallel()
	brokers := testenv.Kafka(t).Brokers()
	fabrictest.Run(t, func(t *testing.T) fabrictest.Open {
		return opener(t, brokers, testenv.Unique("fabric"), 6*time.Second)
	})
}

func TestFabricFaultsOnKafka(t *testing.T) {
	t.Parallel()
	brokers := testenv.Kafka(t).Brokers()
	for name, test := range fabricFaults {
		t.Run(name, func(t *testing.T) { t.Parallel(); test(newSite(t, brokers, 6*time.Second)) })
	}
}

func TestLeaderOutlivesABrokerCrash(t *testing.T) {
	if !testenv.Full() {
		t.Skipf("it starts a broker twice; set %s=1", testenv.FullVar)
	}
	t.Parallel()
	k, ctx := testenv.OwnKafka(t), t.Context()
	j := fixture(t, k.Brokers(), "p").Open(false)
	defer j.Close(ctx)
	l, err := j.Acquire(ctx, false)
	must(t, err)
	must(t, j.Replace(ctx, at(1), imageOf("a")))

	k.Kill(t)
	writing, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	if err := j.Append(writing, at(1), at(2), []byte("x")); err == nil || permanent(err) {
		t.Fatalf("got %v, want a transient error", err)
	}
	k.Start(t)
	for deadline := time.Now().Add(2 * time.Minute); ; {
		if err = l.Pass(ctx); err == nil {
			err = j.Append(ctx, at(1), at(2), []byte("b"))
		}
		if err == nil || permanent(err) || time.Now().After(deadline) {
			break
		}
	}
	must(t, err)
	must(t, l.(*lease).Confirm(ctx))
	holds(t, j, 2, "a b")
}

func TestJournalFollowsALoweredLimitOnKafka(t *testing.T) {
	t.Parallel()
	j, ctx := fixture(t, testenv.Kafka(t).Brokers(), testenv.Unique("journal")).Open(false), t.Context()
	defer j.Close(ctx)
	_, err := j.Acquire(ctx, false)
	must(t, err)
	must(t, j.Replace(ctx, at(1), imageOf("a")))
	must(t, j.Append(ctx, at(1), at(2), []byte("b")))
	followsALoweredLimit(t, j.(*journal))
}
