// Package kafkaconn creates Kafka clients that leave a failed broker as soon as the cluster has replaced it.
//
// A plain franz-go client does not. It keeps a cached coordinator after a timeout, and for OffsetFetch and
// DescribeGroups even after a refused connection, until it happens to reload the list of brokers. A hung broker also
// accepts connections, so each request to it takes the whole timeout, and a new client may pick it as its seed.
//
// The clients of one cluster therefore share a monitor, which observes their connections. It pings a broker whose
// responses have stopped. If that broker stays silent, the monitor reports it, and requests the list of brokers from
// another one. Once the list lacks the silent broker, the monitor excludes it: it closes the broker's connections,
// refuses new ones, and makes each client reload the list. The exclusion ends when the broker answers or is listed
// again. A broker that is slow but still a member keeps its connections, because no other broker could serve them.
package kafkaconn

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"slices"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl"

	"github.com/tridentd/tridentd/internal/base/delay"
)

// NewClient is like kgo.NewClient. pipeline is the pipeline whose status reports failed brokers, or empty if the caller
// does not know it. The client must be closed.
func NewClient(pipeline string, opts ...kgo.Opt) (*kgo.Client, error) {
	opts = slices.Clip(opts)
	s, err := resolve(opts)
	if err != nil {
		return nil, err
	}
	c := &client{settings: s, monitor: acquireMonitor(s)}
	// The resolved dialer already does the TLS handshake.
	kafka, err := kgo.NewClient(append(opts, kgo.DialTLSConfig(nil), kgo.Dialer(c.connect), kgo.WithHooks(c))...)
	if err != nil {
		c.monitor.release()
		return nil, err
	}
	c.kafka.Store(kafka)
	c.monitor.add(c, pipeline)
	return kafka, nil
}

type dialFunc = func(ctx context.Context, network, addr string) (net.Conn, error)

// settings are the values of the options that say how to reach the brokers.
type settings struct {
	seeds        []string
	dial         dialFunc
	customDialer bool
	clientID     string
	sasl         []sasl.Mechanism
	log          kgo.Logger
}

// resolve evaluates options. Only a client can do that, so it creates one whose context has already ended.
func resolve(opts []kgo.Opt) (settings, error) {
	ended, cancel := context.WithCancel(context.Background())
	cancel()
	idle, err := kgo.NewClient(append(opts, kgo.WithContext(ended))...)
	if err != nil {
		return settings{}, err
	}
	defer idle.Close()
	s := settings{
		seeds:    idle.OptValue(kgo.SeedBrokers).([]string),
		dial:     idle.OptValue(kgo.Dialer).(dialFunc),
		clientID: idle.OptValue(kgo.ClientID).(string),
		sasl:     idle.OptValue(kgo.SASL).([]sasl.Mechanism),
		// franz-go accepts a TLS configuration only for its own dialer.
		customDialer: kgo.ValidateOpts(append(opts, kgo.DialTLSConfig(new(tls.Config)))...) != nil,
	}
	s.log, _ = idle.OptValue(kgo.WithLogger).(kgo.Logger) // nil if there is none
	return s, nil
}

// client ties a franz-go client to its monitor.
type client struct {
	settings
	monitor   *monitor
	kafka     atomic.Pointer[kgo.Client] // a consumer may connect before this is set
	reloading atomic.Bool
	failedAt  atomic.Pointer[time.Time] // when a dial last failed
}

var errExcluded = errors.New("the broker does not answer, and the cluster no longer lists it")

// connect is the client's dialer.
func (c *client) connect(ctx context.Context, network, addr string) (net.Conn, error) {
	b := c.monitor.broker(addr)
	if b.excluded.Load() {
		c.reloadBrokers() // its list is evidently stale
		c.backOff(ctx)
		return nil, dialError(network, addr, errExcluded)
	}
	conn, err := b.connect(ctx, c.dial, network)
	if err != nil {
		c.backOff(ctx)
	}
	return conn, err
}

// redialBackoff is the least time between two failed dials of a client.
const redialBackoff = 200 * time.Millisecond

// backOff delays the failure of a dial that closely follows another. franz-go repeats AddPartitionsToTxn without a
// pause while the coordinator refuses connections, which would occupy a core and flood the log.
func (c *client) backOff(ctx context.Context) {
	if last := c.failedAt.Load(); last != nil {
		_ = delay.Sleep(ctx, redialBackoff-time.Since(*last)) // the dial has failed either way
	}
	c.failedAt.Store(new(time.Now()))
}

// reloadBrokers makes the client reload its list of brokers in the background. It then looks up again each coordinator
// and partition leader that is not on the list.
func (c *client) reloadBrokers() {
	kafka := c.kafka.Load()
	if kafka == nil || c.reloading.Swap(true) {
		return
	}
	go func() {
		defer c.reloading.Store(false)
		// After a failure, the next attempt to reach an excluded broker repeats the request.
		if _, err := brokersRequest().RequestWith(kafka.Context(), kafka); err == nil {
			kafka.ForceMetadataRefresh()
		}
	}()
}

// brokersRequest returns a metadata request without topics, which needs no permissions.
func brokersRequest() *kmsg.MetadataRequest {
	req := kmsg.NewPtrMetadataRequest()
	req.Topics = []kmsg.MetadataRequestTopic{}
	return req
}

func (c *client) setSeeds(addrs []string) {
	_ = c.kafka.Load().UpdateSeedBrokers(addrs...) // if an advertised address is malformed, the old seeds stay
}

// OnClientClosed implements kgo.HookClientClosed.
func (c *client) OnClientClosed(*kgo.Client) {
	if c.monitor.remove(c) { // a client may be closed twice
		c.monitor.release()
	}
}
