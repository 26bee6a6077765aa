//go:build realkafka

package kafka

import (
	"fmt"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tridentd/tridentd/internal/test/testenv"
)

func TestRealFetchFromTheReplicaInTheRack(t *testing.T) {
	if !testenv.Full() {
		t.Skip("starts three brokers; set " + testenv.FullVar + "=1")
	}
	k, c := ownCluster(t, testenv.Brokers(3),
		testenv.Set("replica.selector.class", "org.apache.kafka.common.replica.RackAwareReplicaSelector"))
	k.TopicNamed(t, "t", 1, nil)
	topics, err := kadm.NewClient(c.cl).ListTopics(c.ctx(), "t")
	check(t, err)
	replica := topics["t"].Partitions[0].Leader%3 + 1
	var last atomic.Int32
	cfg := c.config("t")
	cfg.Rack = fmt.Sprint("rack-", replica)
	cfg.Opts = []kgo.Opt{kgo.WithHooks(onFetch(last.Store))}
	s := open(t, cfg)
	s.eventually("redirection", func() bool { return last.Load() == replica })
	c.produce("t", 0, "near")
	values, _ := s.read(part("t", 0), 0, 1)
	equalValues(t, "from the replica", values, []string{"near"})
	var lastOfWorker atomic.Int32
	cfg.Opts = []kgo.Opt{kgo.WithHooks(onFetch(lastOfWorker.Store))}
	worker := rackReaders["worker"](t, cfg)
	s.eventually("the worker's redirection", func() bool {
		equalValues(t, "the worker", worker(0), []string{"near"})
		return lastOfWorker.Load() == replica
	})

	k.Stop(t, int(replica))
	c.produce("t", 0, "far")
	values, _ = s.read(part("t", 0), 1, 1)
	equalValues(t, "from the leader", values, []string{"far"})
	equalValues(t, "the worker, from the leader", worker(1), []string{"far"})
}
