package kafkaconn

import (
	"context"
	"errors"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tridentd/tridentd/internal/client/downtime"
)

// All times in these tests are those of synctest's clock.

// brokerSession is the default of broker.session.timeout.ms, after which a cluster replaces a broker.
const brokerSession = 9 * time.Second

var faults = map[string]func(*cluster){"hung": (*cluster).hang, "killed": (*cluster).kill}

type request func(context.Context, *kgo.Client) error

func fetchOffsets(ctx context.Context, client *kgo.Client) error {
	_, err := kadm.NewClient(client).FetchOffsets(ctx, group)
	if errors.Is(err, kerr.GroupIDNotFound) {
		return nil
	}
	return err
}

func heartbeat(ctx context.Context, client *kgo.Client) error {
	req := kmsg.NewPtrHeartbeatRequest()
	req.Group = group
	_, err := req.RequestWith(ctx, client)
	return err
}

func produce(ctx context.Context, client *kgo.Client) error {
	return client.ProduceSync(ctx, kgo.StringRecord("x")).FirstErr()
}

// timeToSuccess repeats a request until it succeeds, for at most about two minutes.
func timeToSuccess(t *testing.T, client *kgo.Client, r request) time.Duration {
	began := time.Now()
	for r(t.Context(), client) != nil && time.Since(began) < 2*time.Minute {
		time.Sleep(100 * time.Millisecond)
	}
	return time.Since(began)
}

// requireWarning requires that the status has one warning, which names the victim and contains text.
func (c *cluster) requireWarning(text string) {
	c.t.Helper()
	got := downtime.Warnings(pipeline)
	if len(got) != 1 || !strings.Contains(got[0], ":"+c.victimPort()) || !strings.Contains(got[0], text) {
		c.t.Errorf("the warnings are %q, want one with port %s and %q", got, c.victimPort(), text)
	}
}

func requireNoWarning(t *testing.T, pipeline string) {
	t.Helper()
	if got := downtime.Warnings(pipeline); len(got) > 0 {
		t.Errorf("pipeline %s has the warnings %q", pipeline, got)
	}
}

func TestAClientLeavesAReplacedBroker(t *testing.T) {
	for faultName, fault := range faults {
		for name, r := range map[string]request{"offsets": fetchOffsets, "heartbeat": heartbeat, "produce": produce} {
			t.Run(faultName+"/"+name, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					c := newCluster(t)
					client := c.client()
					must(t, r(t.Context(), client))
					fault(c)
					time.AfterFunc(brokerSession, c.replace)
					// franz-go's backoff is up to 5 s, and it may use that twice.
					if took := timeToSuccess(t, client, r); took < brokerSession || took > brokerSession+12*time.Second {
						t.Errorf("the request succeeds after %s, and the broker was replaced after %s", took, brokerSession)
					}
					time.Sleep(2 * tickInterval)
					c.requireWarning("using the other brokers")
					requireNoWarning(t, "another")
				})
			})
		}
	}
}

// This is the reason for the package. If the test fails with a new franz-go, check what is still needed.
func TestAPlainClientKeepsAReplacedCoordinator(t *testing.T) {
	for name, fault := range faults {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newCluster(t)
				client, err := kgo.NewClient(c.options()...)
				must(t, err)
				defer client.Close()
				must(t, fetchOffsets(t.Context(), client))
				fault(c)
				c.replace()
				if took := timeToSuccess(t, client, fetchOffsets); took < 2*time.Minute {
					t.Errorf("the client has found the new coordinator after %s", took)
				}
			})
		})
	}
}

func TestANewClientLeavesAHungSeed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t)
		seeds := kgo.SeedBrokers(c.ListenAddrs()...)
		c.hang()
		c.replace()
		var slowest time.Duration
		for range 50 {
			time.Sleep(time.Millisecond) // the clock determines which seed a client picks
			client := c.client(seeds)
			slowest = max(slowest, timeToSuccess(t, client, fetchOffsets))
			client.Close()
		}
		if slowest < pingTicks*tickInterval || slowest > 2*downTicks*tickInterval {
			t.Errorf("the slowest client took %s, want about %s", slowest, downTicks*tickInterval)
		}
	})
}

func TestABrokerThatReturnsIsUsedAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t)
		client := c.client()
		must(t, fetchOffsets(t.Context(), client))
		c.kill()
		c.replace()
		timeToSuccess(t, client, fetchOffsets)
		c.requireWarning("using the other brokers")

		_, _, err := c.AddNode(c.victim, firstPort+int(c.victim))
		must(t, err)
		c.killed.Store(false)
		time.Sleep(3 * tickInterval)
		requireNoWarning(t, pipeline)
		_, err = brokersRequest().RequestWith(t.Context(), client.Broker(int(c.victim)))
		must(t, err)
	})
}

func TestASilentMemberKeepsItsConnections(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t)
		client := c.client()
		must(t, heartbeat(t.Context(), client))
		c.hang()
		ctx, cancel := context.WithTimeout(t.Context(), timeout-time.Second)
		defer cancel()
		_, err := brokersRequest().RequestWith(ctx, client.Broker(int(c.victim)))
		if !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("the request was interrupted: %v", err)
		}
		c.requireWarning("waiting for it")
	})
}

func TestFailedDialsAreSpacedOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t)
		client := c.client()
		must(t, heartbeat(t.Context(), client))
		c.kill()
		began := time.Now()
		for range 12 { // the first may fail on the old connection, and the first dial is not delayed
			if _, err := brokersRequest().RequestWith(t.Context(), client.Broker(int(c.victim))); err == nil {
				t.Fatal("the killed broker has answered")
			}
		}
		if took := time.Since(began); took < 10*redialBackoff {
			t.Errorf("the requests have failed within %s", took)
		}
	})
}

func TestALongPollIsNoFailure(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		newCluster(t).client(kgo.ConsumeTopics(topic), kgo.FetchMaxWait(time.Minute))
		for range 120 {
			time.Sleep(tickInterval)
			requireNoWarning(t, pipeline)
		}
	})
}

func TestClientsOfOneClusterShareAMonitor(t *testing.T) {
	open := func(opts ...kgo.Opt) (*kgo.Client, *monitor) {
		kafka, err := NewClient(pipeline, opts...) // it does not connect
		must(t, err)
		t.Cleanup(kafka.Close)
		return kafka, kafka.OptValue(kgo.WithHooks).([]kgo.Hook)[0].(*client).monitor
	}
	const a, b = "127.0.0.1:1", "127.0.0.1:2"
	first, m := open(kgo.SeedBrokers(a, b))
	second, _ := open(kgo.SeedBrokers(a, b))
	first.Close()
	first.Close()
	third, same := open(kgo.SeedBrokers(b, a), kgo.DialTLS())
	if same != m {
		t.Error("a client with the same seeds has another monitor")
	}
	if _, own := open(kgo.SeedBrokers(a, b), kgo.Dialer(new(net.Dialer).DialContext)); own == m {
		t.Error("a client with a custom dialer shares the monitor")
	}
	second.Close()
	third.Close()
	if _, next := open(kgo.SeedBrokers(a, b)); next == m {
		t.Error("the monitor has outlived its clients")
	}
}
