package kafkaconn

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	topic, group, pipeline = "events", "readers", "shop"
	firstPort              = 9092
	timeout                = 30 * time.Second // of a request, as in the product
)

// cluster is three fake brokers on a virtual network, for a synctest bubble. One of them can fail.
type cluster struct {
	*kfake.Cluster
	t       *testing.T
	network kfake.VirtualNetwork
	victim  int32 // the group's coordinator and the partition's leader

	hung, killed atomic.Bool
	conns        sync.Map // the keys are the connections to the victim
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func newCluster(t *testing.T) *cluster {
	c := &cluster{t: t}
	var err error
	c.Cluster, err = kfake.NewCluster(kfake.Ports(firstPort, firstPort+1, firstPort+2), kfake.SeedTopics(1, topic),
		kfake.ListenFn(c.network.Listen))
	must(t, err)
	t.Cleanup(c.Close)
	c.victim = c.CoordinatorFor(group)
	must(t, c.MoveTopicPartition(topic, 0, c.victim))
	return c
}

func (c *cluster) victimPort() string { return fmt.Sprint(firstPort + c.victim) }

func (c *cluster) options() []kgo.Opt {
	return []kgo.Opt{
		kgo.SeedBrokers(c.ListenAddrs()...), kgo.Dialer(c.dial), kgo.DefaultProduceTopic(topic),
		kgo.RequestTimeoutOverhead(timeout), kgo.RetryTimeout(timeout), kgo.DisableClientMetrics(),
	}
}

func (c *cluster) client(more ...kgo.Opt) *kgo.Client {
	client, err := NewClient(pipeline, append(c.options(), more...)...)
	must(c.t, err)
	c.t.Cleanup(client.Close)
	return client
}

// hang makes the victim accept connections and ignore requests.
func (c *cluster) hang() { c.hung.Store(true) }

// kill makes the victim close and refuse connections.
func (c *cluster) kill() {
	c.killed.Store(true)
	for conn := range c.conns.Range {
		conn.(net.Conn).Close()
	}
}

// replace gives the victim's roles to the other brokers, as the controller does when a broker's session expires.
func (c *cluster) replace() { must(c.t, c.RemoveNode(c.victim)) }

func (c *cluster) dial(ctx context.Context, network, addr string) (conn net.Conn, err error) {
	_, port, _ := net.SplitHostPort(addr)
	switch {
	case port != c.victimPort():
		return c.network.DialContext(ctx, network, addr)
	case c.killed.Load():
		return nil, &net.OpError{Op: "dial", Err: errors.New("connection refused")}
	case c.hung.Load():
		conn, _ = net.Pipe()
	default:
		if conn, err = c.network.DialContext(ctx, network, addr); err != nil {
			return nil, err
		}
	}
	c.conns.Store(conn, nil)
	return &victimConn{Conn: conn, cluster: c}, nil
}

// victimConn drops requests while the victim hangs, and reports a closed pipe as TCP would.
type victimConn struct {
	net.Conn
	cluster *cluster
}

func (v *victimConn) Write(p []byte) (int, error) {
	if v.cluster.hung.Load() {
		return len(p), nil
	}
	n, err := v.Conn.Write(p)
	return n, asTCP(err)
}

func (v *victimConn) Read(p []byte) (int, error) {
	n, err := v.Conn.Read(p)
	return n, asTCP(err)
}

func asTCP(err error) error {
	if errors.Is(err, io.ErrClosedPipe) {
		return net.ErrClosed
	}
	return err
}
