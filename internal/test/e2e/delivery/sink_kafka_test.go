//go:build realkafka

package delivery_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/test/e2e"
	"github.com/tridentd/tridentd/internal/test/testenv"
)

func realBrokers(t *testing.T) *e2e.Brokers { return e2e.ConnectBrokers(t, testenv.Kafka(t).Brokers()) }

func TestRowsMoveBetweenSinksWithOtherAddressesOfOneCluster(t *testing.T) {
	t.Parallel()
	s := newShared(realBrokers(t))
	j := s.job("")
	j.Replace("b WITH (", "b WITH (brokers = '"+strings.Replace(s.Addrs[0], "127.0.0.1", "localhost", 1)+"', ")
	s.movesRows(j)
	j.Must(0, "sinks", "reset", "b", "--yes") // b has written a's row 3 in place of its tombstone
	s.has("1:b", "2:a", "3:a", "4:b")
}

func TestRowsMoveToASinkThatFirstWritesAfterItsTopicHasGrown(t *testing.T) {
	t.Parallel()
	s := newShared(realBrokers(t))
	j := s.job("")
	s.order("1:a", "2:a", "3:a", "4:a")
	j.Run(0)
	client, err := kgo.NewClient(kgo.SeedBrokers(s.Addrs...), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	if _, err := kadm.NewClient(client).UpdatePartitions(t.Context(), 2, s.out); err != nil {
		t.Fatal(err)
	}
	testenv.AwaitPartitions(t, client, s.out, 2)
	appendToNewPartition := func() int64 {
		r, err := client.ProduceSync(t.Context(), &kgo.Record{Topic: s.out, Partition: 1}).First()
		if err != nil {
			t.Fatal(err)
		}
		return r.Offset
	}
	appendToNewPartition() // the records no longer show that the topic has grown
	s.order("1:b", "2:b", "3:b", "4:b")
	j.Run(0)
	if offset := appendToNewPartition(); offset != 1 {
		t.Errorf("the sinks have written %d records to the new partition", offset-1)
	}
}

func TestRemedyForSinkBehindInARecreatedTopic(t *testing.T) {
	t.Parallel()
	for name, options := range map[string]string{"transactional": "", "plain": ", transactions = 'off'"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newShared(realBrokers(t))
			j := s.job(options)
			s.order("1:a", "2:b")
			p := j.Spawn("run", "--listen", "127.0.0.1:0")
			j.AwaitNext(2)
			s.Drop(s.out)
			s.Topic(s.out, 1)
			exit := p.Exit(e2e.Patience)
			j.AdviceIn(batch.CodeSinkBehind, exit, p.Log.String()).Says("was deleted and recreated").Follow("sinks reset")
			s.order("3:b")
			j.Run(0)
			s.has("1:a", "2:b", "3:b")
		})
	}
}

func TestOnlyAStatedTimestampIsPastTheRetention(t *testing.T) {
	t.Parallel()
	b := realBrokers(t)
	backfill := func(options string) (*e2e.Job, string) {
		topic := testenv.Kafka(t).Topic(t, "out", 1, map[string]string{"retention.ms": "604800000"})
		j := e2e.SQLJob(t, fmt.Sprintf(`SET pipeline = '%s';
			CREATE TABLE old (at timestamptz) WITH (connector = 'file', paths = 'old.csv', format = 'csv', event_time = 'at', lateness = '0s');
			CREATE TABLE copy WITH (connector = 'kafka', topic = '%[1]s', brokers = '%s'%s) AS TABLE old;`,
			topic, b.Addrs[0], options))
		j.Put("old.csv", e2e.Lines("at", "2020-01-01T00:00:00Z"))
		return j, j.Run(0)
	}
	j, log := backfill("")
	j.Lacks(log, "past the topic's retention")
	j, log = backfill(", timestamp = 'at'")
	j.Tells(log, "past the topic's retention", "timestamp = 'now()'")
	j, log = backfill(", timestamp = 'now()'")
	j.Lacks(log, "past the topic's retention")
}
