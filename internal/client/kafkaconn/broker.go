package kafkaconn

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// broker observes the connections of all clients to one address.
type broker struct {
	addr string

	heard      atomic.Bool  // bytes have arrived since the last tick
	unanswered atomic.Bool  // no bytes have arrived since the last dial or write
	reading    atomic.Int32 // the number of connections that wait for a response
	pinging    atomic.Bool
	excluded   atomic.Bool

	// monitor.mu guards these.
	silence  int  // for how many ticks clients have waited without receiving anything
	reported bool // the log and the status name the broker

	mu     sync.Mutex      // guards the fields below; a leaf
	open   context.Context // its end closes the current connections
	cancel context.CancelFunc
}

func newBroker(addr string) *broker {
	b := &broker{addr: addr}
	b.open, b.cancel = context.WithCancel(context.Background())
	return b
}

// tick updates the length of the silence.
func (b *broker) tick() {
	awaited := b.unanswered.Load() || b.reading.Load() > 0
	if b.heard.Swap(false) || !awaited {
		b.silence = 0
	} else {
		b.silence++
	}
}

func (b *broker) down() bool { return b.silence >= downTicks }

// disconnect closes all connections, including those that are being established.
func (b *broker) disconnect() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.cancel()
	b.open, b.cancel = context.WithCancel(context.Background())
}

var errAbandoned = errors.New("the attempt was abandoned because a broker has failed")

// connect returns an observed connection.
func (b *broker) connect(ctx context.Context, dial dialFunc, network string) (net.Conn, error) {
	b.mu.Lock()
	open := b.open
	b.mu.Unlock()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	stop := context.AfterFunc(open, cancel)
	defer stop()

	b.unanswered.Store(true)
	raw, err := dial(ctx, network, b.addr)
	if err != nil {
		if open.Err() != nil {
			err = dialError(network, b.addr, errAbandoned) // franz-go would not retry after context.Canceled
		}
		return nil, err
	}
	detach := context.AfterFunc(open, func() { _ = raw.Close() })
	return &conn{Conn: raw, broker: b, detach: detach}, nil
}

// dialError returns an error after which franz-go tries another broker.
func dialError(network, addr string, cause error) error {
	return &net.OpError{Op: "dial", Net: network, Err: fmt.Errorf("%s: %w", addr, cause)}
}

// ping sends a request that a broker answers at once, and without authentication. That distinguishes a failed broker
// from one that holds a long poll. There is no result, because the connection records any response.
func (b *broker) ping(ctx context.Context, s settings) {
	if b.pinging.Swap(true) {
		return
	}
	defer b.pinging.Store(false)
	ctx, cancel := context.WithTimeout(ctx, requestLimit)
	defer cancel()
	c, err := b.connect(ctx, s.dial, "tcp")
	if err != nil {
		return
	}
	context.AfterFunc(ctx, func() { _ = c.Close() })
	formatter := kmsg.NewRequestFormatter(kmsg.FormatterClientID(s.clientID))
	if _, err := c.Write(formatter.AppendRequest(nil, kmsg.NewPtrApiVersionsRequest(), 0)); err == nil {
		_, _ = c.Read(make([]byte, 4<<10))
	}
}

// conn records its activity in its broker. franz-go reads only while it expects a response.
type conn struct {
	net.Conn
	broker *broker
	detach func() bool
}

func (c *conn) Write(p []byte) (int, error) {
	c.broker.unanswered.Store(true)
	return c.Conn.Write(p)
}

func (c *conn) Read(p []byte) (int, error) {
	c.broker.reading.Add(1)
	defer c.broker.reading.Add(-1)
	n, err := c.Conn.Read(p)
	if n > 0 {
		c.broker.heard.Store(true)
		c.broker.unanswered.Store(false)
	}
	return n, err
}

func (c *conn) Close() error {
	c.detach()
	return c.Conn.Close()
}
