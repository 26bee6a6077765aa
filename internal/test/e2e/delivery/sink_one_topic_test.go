package delivery_test

import (
	"context"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/connect/kafka"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/test/e2e"
	"github.com/tridentd/tridentd/internal/test/testenv"
)

// shared has an input topic, and an output topic for two sinks.
type shared struct {
	*e2e.Brokers
	in, out string
}

func newShared(b *e2e.Brokers) shared {
	s := shared{b, testenv.Unique("in"), testenv.Unique("out")}
	b.Topic(s.in, 1)
	b.Topic(s.out, 1)
	return s
}

// job has the sinks a and b. Each writes its name for the orders whose column sinks contains that name.
func (s shared) job(options string) *e2e.Job {
	j := e2e.SQLJob(s.T, fmt.Sprintf(`SET pipeline = '%s'; SET connections.kafka.brokers = '%s';
		CREATE TABLE orders (id int PRIMARY KEY, sinks text) WITH (connector = 'kafka', topics = '%[1]s', format = 'json');`,
		s.in, strings.Join(s.Addrs, ",")))
	j.Name = s.in
	for _, name := range []string{"a", "b"} {
		j.Add(fmt.Sprintf(`CREATE TABLE %s WITH (connector = 'kafka', topic = '%s'%s)
			AS SELECT id, '%[1]s' AS sink FROM orders WHERE sinks LIKE '%%%[1]s%%';`, name, s.out, options))
	}
	return j
}

// order produces orders such as "1:ab".
func (s shared) order(orders ...string) {
	for _, o := range orders {
		id, sinks, _ := strings.Cut(o, ":")
		s.Produce(s.in, fmt.Sprintf(`{"id":%s,"sinks":%q}`, id, sinks))
	}
}

// has checks the last value of each key that is not deleted, as in "1:a". It returns the number of records.
func (s shared) has(want ...string) (records int) {
	s.T.Helper()
	end := &kgo.Record{Topic: s.out}
	s.Send(end)
	consumer, err := kgo.NewClient(kgo.SeedBrokers(s.Addrs...), kgo.ConsumeTopics(s.out), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	if err != nil {
		s.T.Fatal(err)
	}
	defer consumer.Close()
	ctx, cancel := context.WithTimeout(s.T.Context(), e2e.Patience)
	defer cancel()
	shorten := strings.NewReplacer(`{"id":`, "", `,"sink":"`, ":", `"}`, "")
	last := map[string]string{}
	for read := int64(-1); read < end.Offset; {
		fetches := consumer.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			s.T.Fatal(err)
		}
		for r := range fetches.RecordsAll() {
			read = r.Offset
			if r.Key != nil {
				last[string(r.Key)] = shorten.Replace(string(r.Value))
				records++
			}
		}
	}
	maps.DeleteFunc(last, func(_, value string) bool { return value == "" })
	if got := slices.Sorted(maps.Values(last)); !slices.Equal(got, want) {
		s.T.Errorf("the topic has %q, want %q", got, want)
	}
	return records
}

func (s shared) movesRows(j *e2e.Job) {
	s.T.Helper()
	s.order("1:a", "2:b", "3:ab", "4:ab", "5:ab", "6:a")
	j.Run(0)
	s.order("1:b", "2:a", "3:a", "4:b", "5:", "6:")
	j.Run(0)
	s.has("1:b", "2:a", "3:a", "4:b")
	j.Succeeds("replay", "--verify")
}

func TestRowsMoveBetweenTheSinksOfOneTopic(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct{ options, setting string }{
		"with transactions": {},
		"without":           {options: ", transactions = 'off'"},
		"by slots":          {", delivered_by = 'slots'", "SET cluster.slots = 2; SET ledger.kafka.lease = '6s';"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newShared(e2e.FakeBrokers(t))
			j := s.job(c.options)
			j.Add(c.setting)
			s.movesRows(j)
		})
	}
}

func TestRowsMoveBetweenSinksInGo(t *testing.T) {
	t.Parallel()
	type order struct {
		ID    int
		Sinks string
	}
	type row struct {
		ID   int
		Sink string
	}
	s := newShared(e2e.FakeBrokers(t))
	k := kafka.New(s.Addrs...)
	p := engine.New("shop")
	orders := engine.DedupLast(engine.From(p, "in", k.Topics(s.in), codec.JSON[order]()), "orders", func(o order) int { return o.ID })
	for _, name := range []string{"a", "b"} {
		own := orders.Filter(func(o order) bool { return strings.Contains(o.Sinks, name) })
		rows := engine.MapRows(own, func(o order) row { return row{o.ID, name} })
		engine.UpsertTo(rows, name, kafka.JSON(k, s.out, func(r row) int { return r.ID }))
	}
	s.movesRows(e2e.GoJob(t, p))
}

func TestATopicOfTheSameNameInAnotherClusterGetsItsTombstones(t *testing.T) {
	t.Parallel()
	s := newShared(e2e.FakeBrokers(t))
	other := shared{Brokers: e2e.FakeBrokers(t), out: s.out}
	other.Topic(s.out, 1)
	j := s.job("")
	j.Replace("b WITH (", "b WITH (brokers = '"+other.Addrs[0]+"', ")
	s.order("1:a", "2:b")
	j.Run(0)
	s.order("1:b", "2:a")
	j.Run(0)
	s.has("2:a")
	other.has("1:b")
}

func TestAKillBetweenTheCommitsOfOneTopic(t *testing.T) {
	t.Parallel()
	s := newShared(e2e.FakeBrokers(t))
	j := s.job("")
	s.order("1:a", "2:b", "3:ab")
	j.Run(0)
	s.order("1:b", "2:a", "3:a")
	reached := make(chan struct{})
	commits := 0
	s.Fake.ControlKey(int16(kmsg.EndTxn), func(req kmsg.Request) (kmsg.Response, error, bool) {
		if strings.HasSuffix(req.(*kmsg.EndTxnRequest).TransactionalID, ".b") {
			commits++
		}
		if commits < 2 { // the first is that of the claim
			return nil, nil, false
		}
		close(reached)
		return nil, nil, true // no answer
	})
	p := j.Spawn("run", "--listen", "off")
	<-reached
	p.Signal(os.Kill)
	p.Exit(e2e.Patience)
	j.Tells(j.Run(0, "--log-level", "info"), "holds the batch already")
	if records := s.has("1:b", "2:a", "3:a"); records != 7 {
		t.Errorf("the topic has %d records, want 7", records)
	}
}

func TestTheSinksOfOneTopicAreHeldTogether(t *testing.T) {
	t.Parallel()
	s := newShared(e2e.FakeBrokers(t))
	j := s.job("")
	j.Add("SET on_bad_record = 'fail_view';")
	j.Replace("'b' AS sink", "repeat('b', 1 / (2 - length(sinks))) AS sink")
	s.order("1:a", "2:b")
	j.Run(0)
	s.order("3:bb", "1:b", "2:a")
	j.HaltsWith(batch.CodeBadRecord).Says("sink b is held")
	s.has("1:a", "2:b")
	s.order("3:b")
	j.Run(0)
	s.has("1:b", "2:a", "3:b")
}

func TestARefusedRowIsFoundAmongDroppedTombstones(t *testing.T) {
	t.Parallel()
	s := newShared(e2e.FakeBrokers(t))
	j := s.job(", max_record_bytes = 1024")
	j.Add("SET on_bad_record = 'skip';")
	j.Replace("'b' AS sink", "sinks AS sink")
	s.order("1:b", "2:b", "3:b", "4:a")
	j.Run(0)
	s.order("1:a", "2:a", "3:a", "4:"+strings.Repeat("b", 2000), "5:b")
	j.Run(0)
	s.has("1:a", "2:a", "3:a", "5:b")
}
