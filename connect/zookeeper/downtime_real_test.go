//go:build realzk

package zookeeper

import (
	"strings"
	"testing"
	"time"

	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/internal/client/downtime"
	"github.com/tridentd/tridentd/internal/client/zkconn"
	"github.com/tridentd/tridentd/internal/test/testenv"
)

func TestAServerIsNamedWhileItIsDown(t *testing.T) {
	t.Parallel()
	server := testenv.ZooKeeper(t).Servers()[0]
	ours, other := testenv.NewProxy(t, server), testenv.NewProxy(t, server)
	keeper := New(ours.Addr, other.Addr)
	s, err := keeper.settings("watched")
	if err != nil {
		t.Fatal(err)
	}
	conn, release, err := keeper.acquire(s, emitter.Env{})
	if err != nil {
		t.Fatal(err)
	}
	defer release(t.Context())
	await := func(what string, holds func(warnings []string) bool) {
		t.Helper()
		for deadline := time.Now().Add(time.Minute); !holds(downtime.Warnings("watched")); time.Sleep(20 * time.Millisecond) {
			if time.Now().After(deadline) {
				t.Fatalf("timed out waiting for %s: %q", what, downtime.Warnings("watched"))
			}
		}
	}
	await("a session", func([]string) bool { return conn.Session().State == zkconn.Connected })
	if conn.Session().Server != ours.Addr {
		ours = other
	}

	ours.Refuse()
	await("the warning", func(w []string) bool { return len(w) == 1 && strings.Contains(w[0], ours.Addr) })
	if w := downtime.Warnings("another"); len(w) > 0 {
		t.Errorf("another pipeline has the warnings %q", w)
	}
	ours.Accept(t)
	await("its end", func(w []string) bool { return len(w) == 0 })
}
