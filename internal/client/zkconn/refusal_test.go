package zkconn

import (
	"context"
	"fmt"
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/tridentd/tridentd/batch"
)

// The answers of ZooKeeper 3.9.5 to srvr, shortened.
const (
	srvrServing  = "Zookeeper version: 3.9.5-293c895, built on 2026-02-11 20:18 UTC\nZxid: 0x100000005\nMode: follower\n"
	srvrReadOnly = "Zookeeper version: 3.9.5-293c895, built on 2026-02-11 20:18 UTC\n" +
		"READ-ONLY mode; serving only read-only clients\nZxid: 0x100000005\nMode: read-only\n"
)

func TestRefusedSessionIsExplainedBySrvr(t *testing.T) {
	for _, tc := range []struct {
		srvr string
		seen int64
		want batch.Code
	}{
		{"This ZooKeeper instance is not currently serving requests\n", 0, batch.CodeZKNoQuorum},
		{srvrReadOnly, 0, batch.CodeZKNoQuorum},
		{srvrReadOnly, 0x100000006, batch.CodeZKNoQuorum},
		{srvrServing, 0x100000006, batch.CodeZKRolledBack},
		{srvrServing, 0x100000005, batch.CodeZKOverloaded},
	} {
		cfg := Config{Dial: func(context.Context, string, string) (net.Conn, error) {
			return answering{Reader: strings.NewReader(tc.srvr)}, nil
		}}
		if f := explainSilent(t.Context(), &cfg, "zk:2181", tc.seen); f.code != tc.want {
			t.Errorf("%q after zxid %#x: %s (%s), want %s", tc.srvr, tc.seen, f.code, f.text, tc.want)
		}
	}
}

// answering is a connection that accepts everything and returns a fixed answer.
type answering struct {
	discard
	io.Reader
}

func (a answering) Read(b []byte) (int, error) { return a.Reader.Read(b) }
func (answering) SetDeadline(time.Time) error  { return nil }
func (answering) Close() error                 { return nil }

// A lagging follower must not cost the session, and with it the lock, while another server may still accept it.
func TestSessionIsAbandonedOnlyWithoutHope(t *testing.T) {
	behind, down := &failure{code: batch.CodeZKRolledBack}, &failure{code: batch.CodeZKRefused}
	for _, tc := range []struct {
		other   *failure
		silence time.Duration
		want    State
	}{
		{nil, 0, Connecting},
		{down, 0, Connecting},
		{down, 2 * time.Hour, Expired},
		{behind, 0, Expired},
	} {
		c, err := New(Config{Servers: []string{"a:1", "b:1"}, ConnectTimeout: time.Hour, Dial: func(ctx context.Context, _, _ string) (net.Conn, error) {
			<-ctx.Done()
			return nil, ctx.Err()
		}})
		if err != nil {
			t.Fatal(err)
		}
		c.mu.Lock()
		c.session.Number, c.session.Timeout, c.session.Confirmed = 1, time.Hour, time.Now().Add(-tc.silence)
		c.failures["a:1"], c.failures["b:1"] = behind, tc.other
		c.abandonIfRolledBack("a:1", behind)
		got := c.session.State
		c.mu.Unlock()
		if got != tc.want {
			t.Errorf("other server %+v, silent for %s: %s, want %s", tc.other, tc.silence, got, tc.want)
		}
		if err := c.Close(t.Context()); err != nil {
			t.Error(err)
		}
	}
}

func TestServerErrorsAreNamed(t *testing.T) {
	for number, want := range map[int]batch.Code{
		-4: batch.CodeZKCut, -6: batch.CodeZKVersion, -7: batch.CodeZKNoAnswer, -12: batch.CodeZKExpired,
		-119: batch.CodeZKNoQuorum, -120: batch.CodeConfiguration, -122: batch.CodeZKNoAnswer, -124: batch.CodeZKNoAuth,
		-125: batch.CodeZKQuota, -127: batch.CodeZKOverloaded, -1: batch.CodeUnavailable,
	} {
		op := call{name: "set", path: "/a", write: true}
		again, err := (&Conn{}).classify(t.Context(), op, nil, nil, fmt.Errorf("unknown error: %d", number))
		if again || batch.CodeOf(err) != want || !strings.Contains(err.Error(), "set /a") {
			t.Errorf("error %d: %v (%s), repeated: %v; want %s", number, err, batch.CodeOf(err), again, want)
		}
	}
}
