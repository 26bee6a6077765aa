//go:build realzk

package zookeeper

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/tridentd/tridentd/agg"
	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/emitter/file"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/test/testenv"
)

// lapsedRun is a run without Standby that was cut off from ZooKeeper until its lease lapsed. It has counted one line,
// and its input has another.
type lapsedRun struct {
	*engine.Handle
	t                   *testing.T
	dir, server, chroot string
	proxy               *testenv.Proxy
}

func newLapsedRun(t *testing.T) *lapsedRun {
	t.Helper()
	z := testenv.ZooKeeper(t)
	r := &lapsedRun{t: t, dir: t.TempDir(), server: z.Servers()[0], chroot: z.Chroot(t, "lapse")}
	r.proxy = testenv.NewProxy(t, r.server)
	r.appendLine()
	r.Handle = r.start(r.proxy.Addr, engine.Options{})
	r.awaitCount(r.Handle, 1)
	r.proxy.Refuse()
	r.await("the store is closed, and the status names the server", func() bool {
		_, err := r.Positions(t.Context())
		st := r.Status()
		return err != nil && st.Role == engine.Sole && st.Failing && strings.Contains(st.Failure.Error(), r.proxy.Addr)
	})
	r.appendLine()
	return r
}

func (r *lapsedRun) appendLine() {
	f, err := os.OpenFile(filepath.Join(r.dir, "lines"), os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o600)
	if err == nil {
		defer f.Close()
		_, err = f.WriteString("a\n")
	}
	if err != nil {
		r.t.Fatal(err)
	}
}

func (r *lapsedRun) start(server string, o engine.Options) *engine.Handle {
	keeper := New(server).Chroot(r.chroot).Lock().Timeouts(4*time.Second, 0, 0)
	p := engine.New("lapse", engine.KeptBy(keeper))
	lines := engine.From(p, "lines", file.Paths(filepath.Join(r.dir, "lines")), codec.String())
	engine.Aggregate(engine.GroupBy(lines, func(s string) string { return s }, "line"), "counts", agg.Count[string]("n"))
	o.DataDir = filepath.Join(r.dir, "data")
	h, err := engine.Start(r.t.Context(), p, o)
	if err != nil {
		r.t.Fatal(err)
	}
	r.t.Cleanup(func() { <-h.Done() })
	return h
}

func (r *lapsedRun) await(what string, holds func() bool) {
	r.t.Helper()
	for deadline := time.Now().Add(time.Minute); !holds(); time.Sleep(20 * time.Millisecond) {
		if time.Now().After(deadline) {
			r.t.Fatalf("timed out waiting until %s: %q", what, r.Status().Reasons)
		}
	}
}

func (r *lapsedRun) awaitCount(h *engine.Handle, want int64) {
	r.t.Helper()
	r.await("the lines are counted", func() bool {
		counts, _, err := engine.ReadState[string, int64](r.t.Context(), h, "counts")
		return err == nil && counts["a"] == want
	})
}

func TestALapsedLockIsTakenAgain(t *testing.T) {
	t.Parallel()
	r := newLapsedRun(t)
	r.proxy.Accept(t)
	r.awaitCount(r.Handle, 2)
	r.Drain()
	if err := r.Wait(); err != nil {
		t.Error(err)
	}
}

func TestALapsedLockEndsTheRunIfAnotherHasLed(t *testing.T) {
	t.Parallel()
	for name, stops := range map[string]bool{"it still leads": false, "it has stopped": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newLapsedRun(t)
			successor := r.start(r.server, engine.Options{Standby: true})
			r.awaitCount(successor, 2)
			if stops {
				successor.Drain()
				<-successor.Done()
			}
			r.proxy.Accept(t)
			defer time.AfterFunc(time.Minute, r.Drain).Stop()
			if err := r.Wait(); err == nil || batch.CodeOf(err) != batch.CodeLockLost {
				t.Errorf("the run ended with %v", err)
			}
		})
	}
}
