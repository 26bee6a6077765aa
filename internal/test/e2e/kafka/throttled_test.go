package kafka_test

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/connect/kafka"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/server"
	"github.com/tridentd/tridentd/internal/test/e2e"
)

func TestTheStatusShowsAThrottledClientWithItsLag(t *testing.T) {
	t.Parallel()
	for name, newJob := range map[string]func(*testing.T, *e2e.Brokers) *e2e.Job{
		"SQL": func(t *testing.T, b *e2e.Brokers) *e2e.Job {
			return sqlOfPrices(t, b, 10, `SET connections.kafka.client_id = 'till';
CREATE TABLE prices (item text PRIMARY KEY, price int) WITH (connector = 'kafka', topics = 'prices', format = 'json');`)
		},
		"YAML": func(t *testing.T, b *e2e.Brokers) *e2e.Job {
			return e2e.NewJob(t, b, `pipeline: shop
connections: {kafka: {brokers: BROKERS, client_id: shared}}
sources:
  records: {kafka: {topics: [prices], group: off, client_id: till}, decode: json}
streams:
  total: {from: records, steps: [{aggregate: {n: count()}}]}
`)
		},
		"Go": func(t *testing.T, b *e2e.Brokers) *e2e.Job {
			p := engine.New("shop")
			records := engine.From(p, "records", kafka.New(b.Addrs...).ClientID("till").Topics("prices"), codec.JSON[price]())
			engine.Latest(records, "prices", func(p price) int64 { return p.Price })
			return e2e.GoJob(t, p)
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b := e2e.FakeBrokers(t)
			b.Topic("prices", 1)
			b.Produce("prices", "{}", "{}")
			b.Fake.ControlKey(kmsg.Fetch.Int16(), func(req kmsg.Request) (kmsg.Response, error, bool) {
				b.Fake.KeepControl()
				resp := req.ResponseKind().(*kmsg.FetchResponse)
				resp.ThrottleMillis = 200
				return resp, nil, true
			})
			j := newJob(t, b)
			j.Start()
			j.Await("throttling", func(st *server.Status) bool {
				if !st.Ready || len(st.Partitions) == 0 {
					return false
				}
				p := st.Partitions[0]
				return p.Lag == 2 && strings.Contains(p.Error, "throttled") && strings.Contains(p.Error, `"till"`)
			})
		})
	}
}
