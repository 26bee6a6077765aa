package delivery_test

import (
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/test/e2e"
	"github.com/tridentd/tridentd/internal/test/testenv"
)

// withoutProgress returns the options of sinks that have no progress in the topic s.out.
func withoutProgress(s shared) map[string]string {
	s.Topic(s.in+"-default", 1)
	routed := fmt.Sprintf(`topic = '%s-default', topic_by = '"%s"'`, s.in, s.out)
	return map[string]string{
		"plain":  fmt.Sprintf("topic = '%s', transactions = 'off'", s.out),
		"routed": routed,
		"slots":  routed + ", delivered_by = 'slots'",
	}
}

// copying returns a job whose sink upserts the orders that are marked with "a".
func (s shared) copying(kind string) *e2e.Job {
	j := e2e.SQLJob(s.T, fmt.Sprintf(`SET pipeline = '%s'; SET connections.kafka.brokers = '%s';
		CREATE TABLE orders (id int PRIMARY KEY, sinks text) WITH (connector = 'kafka', topics = '%[1]s', format = 'json');
		CREATE TABLE a WITH (connector = 'kafka', %[3]s) AS SELECT id, 'a' AS sink FROM orders WHERE sinks = 'a';`,
		s.in, s.Addrs[0], withoutProgress(s)[kind]))
	j.Name = s.in
	if kind == "slots" {
		j.Add("SET cluster.slots = 2; SET ledger.kafka.lease = '6s';")
	}
	return j
}

// grow adds a partition to s.out. It returns a function that counts the records which sinks have written there.
func (s shared) grow() (count func() int64) {
	if _, err := s.Admin.UpdatePartitions(s.T.Context(), 2, s.out); err != nil {
		s.T.Fatal(err)
	}
	client, err := kgo.NewClient(kgo.SeedBrokers(s.Addrs...), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	if err != nil {
		s.T.Fatal(err)
	}
	s.T.Cleanup(client.Close)
	testenv.AwaitPartitions(s.T, client, s.out, 2)
	mark := func() int64 {
		r, err := client.ProduceSync(s.T.Context(), &kgo.Record{Topic: s.out, Partition: 1}).First()
		if err != nil {
			s.T.Fatal(err)
		}
		return r.Offset
	}
	mark() // the records no longer show that the topic has grown
	return func() int64 { return mark() - 1 }
}

func TestTombstonesReachTheirRowsIfATopicGrowsDuringAStop(t *testing.T) {
	t.Parallel()
	for _, kind := range []string{"plain", "routed", "slots"} {
		t.Run(kind, func(t *testing.T) {
			s := newShared(e2e.FakeBrokers(t))
			j := s.copying(kind)
			s.order("1:a", "2:a", "3:a", "4:a")
			j.Run(0)
			count := s.grow()
			s.order("1:", "2:", "3:", "4:")
			j.Tells(j.Run(0), "has grown to 2 partitions")
			if n := count(); n > 0 {
				t.Errorf("the new partition has %d records", n)
			}
		})
	}
}

func TestARenamedSinkKeepsItsKeysInATopicThatHasGrown(t *testing.T) {
	t.Parallel()
	for _, kind := range []string{"plain", "routed"} {
		t.Run(kind, func(t *testing.T) {
			s := newShared(e2e.FakeBrokers(t))
			j := s.copying(kind)
			s.order("1:a", "2:a", "3:a", "4:a")
			j.Run(0)
			count := s.grow()
			j.Replace("CREATE TABLE a WITH", "CREATE TABLE renamed WITH")
			j.Succeeds("migrate", "--accept", "--backfill", "renamed")
			s.order("1:", "2:", "3:", "4:")
			j.Run(0)
			if n := count(); n > 0 {
				t.Errorf("the new partition has %d records", n)
			}
		})
	}
}

func TestATopicThatIsRecreatedDuringAStopIsNoticed(t *testing.T) {
	t.Parallel()
	for _, kind := range []string{"plain", "routed", "slots"} {
		t.Run(kind, func(t *testing.T) {
			s := newShared(e2e.FakeBrokers(t))
			j := s.copying(kind)
			s.order("1:a", "2:a")
			j.Run(0)
			s.Drop(s.out)
			s.Topic(s.out, 1)
			s.order("3:a")
			j.HaltsWith(batch.CodeSinkBehind).Says("was deleted and recreated").Follow("sinks reset")
			j.Run(0)
			s.has("1:a", "2:a", "3:a")
		})
	}
}

// forwarding returns a job that copies the records of s.in, and a function that produces eight keys with a value.
func (s shared) forwarding(transactions string) (_ *e2e.Job, produce func(value []byte)) {
	j := e2e.NewJob(s.T, s.Brokers, fmt.Sprintf(`pipeline: %s
connections: {kafka: {brokers: [%q]}}
sources:
  records: {kafka: {topics: [%[1]s]}, decode: bytes}
sinks:
  copy: {from: records, encode: bytes, kafka: {topic: %[3]s, key: _key, transactions: %q}}
`, s.in, s.Addrs[0], s.out, transactions))
	return j, func(value []byte) {
		for key := range 8 {
			s.Send(&kgo.Record{Topic: s.in, Key: fmt.Append(nil, key), Value: value})
		}
	}
}

func TestForwardedKeysUseAddedPartitionsUnlessTheyCanBeDeleted(t *testing.T) {
	t.Parallel()
	row := []byte("row")
	for name, c := range map[string]struct {
		transactions, policy string
		before, after        []byte
		spreads              bool
	}{
		"tombstones after growth":  {"on", "delete", row, nil, false},
		"without transactions":     {"off", "delete", row, nil, false},
		"tombstones before growth": {"on", "delete", nil, row, false},
		"compacted":                {"off", "compact", row, row, false},
		"no tombstones":            {"on", "delete", row, row, true},
	} {
		t.Run(name, func(t *testing.T) {
			s := newShared(e2e.FakeBrokers(t))
			s.Drop(s.out)
			s.Topic(s.out, 1, "cleanup.policy", c.policy)
			j, produce := s.forwarding(c.transactions)
			produce(c.before)
			j.Run(0)
			count := s.grow()
			produce(c.after)
			j.Run(0)
			if n := count(); (n > 0) != c.spreads {
				t.Errorf("the new partition has %d records", n)
			}
		})
	}
}

func TestASinkThatOnlyAppendsMayGetANewTopicDuringAStop(t *testing.T) {
	t.Parallel()
	s := newShared(e2e.FakeBrokers(t))
	j, produce := s.forwarding("off")
	produce([]byte("row"))
	j.Run(0)
	s.Drop(s.out)
	s.Topic(s.out, 1)
	produce([]byte("row"))
	j.Tells(j.Run(0), "was deleted and recreated")
}

func TestReplicasShareWhatASinkKnowsAboutItsTopics(t *testing.T) {
	t.Parallel()
	s := newShared(e2e.FakeBrokers(t))
	j := s.copying("routed")
	j.Replace("CREATE TABLE orders", "SET ledger.kafka.lease = '60s'; CREATE TABLE orders")
	s.order("1:a", "2:a")
	j.Run(0)
	s.Drop(s.out)
	s.Topic(s.out, 1)
	s.order("3:a")
	j.Replica().HaltsWith(batch.CodeSinkBehind).Says("was deleted and recreated").Follow("sinks reset")
	j.Run(0) // its directory has the former topic
	s.has("1:a", "2:a", "3:a")
}
