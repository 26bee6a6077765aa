//go:build realzk

package zkconn

import (
	"context"
	"errors"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/test/testenv"
)

// The subtests share one private server. The last one wipes it.
func TestPrivateServer(t *testing.T) {
	t.Parallel()
	const maxBuffer = 2000
	z := testenv.OwnZooKeeper(t, testenv.Set("jute.maxbuffer", "2000"), testenv.Set("enforceQuota", "true"))
	c := open(t, Config{ConnectTimeout: patience, CallTimeout: patience}, z.Servers()...)
	ctx := t.Context()

	t.Run("a write above a small jute.maxbuffer is too large", func(t *testing.T) {
		root := z.Chroot(t, "large")
		_, err := c.Set(ctx, root, make([]byte, maxBuffer), -1)
		named(t, err, batch.CodeZKTooLarge, root, "jute.maxbuffer")
		if errors.Is(err, ErrOutcomeUnknown) || batch.KindOf(err) != batch.Transient {
			t.Errorf("the server never read the request, and may be reconfigured: %v", err)
		}
		if _, err := c.Set(ctx, root, make([]byte, maxBuffer-200), -1); err != nil {
			t.Errorf("below the limit: %v", err)
		}
		if server, limit := c.SizeLimit(ctx, 800<<10); server != z.Addr || limit != maxBuffer {
			t.Errorf("the limit of %q is %d, want %d", server, limit, maxBuffer)
		}
	})

	t.Run("a quota is named", func(t *testing.T) {
		root := z.Chroot(t, "quota")
		z.SetQuota(t, root, 10)
		named(t, c.Multi(ctx, &zk.CreateRequest{Path: root + "/a", Data: make([]byte, 11), Acl: world}), batch.CodeZKQuota, root+"/a", "setquota")
	})

	t.Run("two ensembles differ, two addresses of one do not", func(t *testing.T) {
		shared := testenv.ZooKeeper(t)
		for other, mixed := range map[string]bool{shared.Servers()[0]: true, testenv.NewProxy(t, z.Addr).Addr: false} {
			both := open(t, Config{ConnectTimeout: patience, CallTimeout: patience}, z.Addr, other)
			node := "/" + testenv.Unique("marker")
			if _, err := both.Create(ctx, node, nil, zk.FlagEphemeral, world); err != nil {
				t.Fatal(err)
			}
			unchecked, err := both.SameEnsemble(ctx, node)
			if mixed {
				named(t, err, batch.CodeZKMixedEnsembles, z.Addr, other)
			} else if err != nil || len(unchecked) > 0 {
				t.Error(unchecked, err)
			}
		}
	})

	t.Run("a server that is rebuilt empty gets a new session", func(t *testing.T) {
		for range 50 { // ahead of what the new server reaches
			if _, err := c.Set(ctx, "/", nil, -1); err != nil {
				t.Fatal(err)
			}
		}
		before, renewed := c.Session(), c.Renewed()
		z.Wipe(t)
		z.Start(t)
		working(t, c)
		<-renewed
		if s := c.Session(); s.Number != before.Number+1 {
			t.Errorf("session %+v, before %+v", s, before)
		}
	})
}

func TestProbeWaitsAsLongAsTheConnectTimeoutAllows(t *testing.T) {
	t.Parallel()
	begun, deadline := time.Now(), time.Time{}
	cfg := Config{ConnectTimeout: time.Hour, Dial: func(ctx context.Context, _, _ string) (net.Conn, error) {
		deadline, _ = ctx.Deadline()
		return nil, errors.New("no route")
	}}
	if _, answered := lacksNode(t.Context(), &cfg, "127.0.0.1:1", "/a"); answered || deadline.Sub(begun) < time.Hour {
		t.Errorf("the check of the ensemble: answered %v, limit %s", answered, deadline.Sub(begun))
	}
	deadline = time.Time{}
	if rejectsSize(t.Context(), &cfg, "127.0.0.1:1", 300) || deadline.Sub(begun) < time.Hour {
		t.Errorf("the check of the size: limit %s", deadline.Sub(begun))
	}
}

func TestQuorumLostWithReadOnlyMode(t *testing.T) {
	if !testenv.Full() {
		t.Skip("starts an ensemble; TestRefusedSessionIsExplainedBySrvr covers the logic")
	}
	t.Parallel()
	z := testenv.OwnZooKeeper(t, testenv.Nodes(3), testenv.Set("readonlymode.enabled", "true"))
	c := open(t, hasty, z.Servers()...)
	working(t, c)
	z.Kill(t, 1, 2)
	until(t, "read-only mode is named", func() bool { err := c.Err(); return err != nil && strings.Contains(err.Error(), "read-only") })
	named(t, c.Err(), batch.CodeZKNoQuorum, "start more than half")
	_, all := diagnose(t, Config{}, z.Servers()...)
	finding(t, all, batch.CodeZKNoQuorum)
	z.Start(t)
	working(t, c)
}

// 1000 hours overflow the protocol's 32 bits of milliseconds.
func TestHugeSessionTimeoutGetsTheServersMaximum(t *testing.T) {
	t.Parallel()
	z := testenv.ZooKeeper(t)
	cfg := Config{SessionTimeout: 1000 * time.Hour}
	c := open(t, cfg, z.Servers()...)
	working(t, c)
	if got := c.Session().Timeout; got != time.Minute {
		t.Errorf("timeout %s, want maxSessionTimeout", got)
	}
	_, all := diagnose(t, cfg, z.Servers()...)
	if f := finding(t, all, batch.CodeConfiguration); f.Text != "grants a session timeout of 1m0s instead of 1000h0m0s" {
		t.Errorf("finding %+v", f)
	}
}
