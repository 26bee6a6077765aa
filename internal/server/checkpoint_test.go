package server

import (
	"context"
	"net"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tridentd/tridentd/batch"
)

// slowCopier takes a week for a copy.
type slowCopier struct {
	Backend
	ended chan error
}

func (c slowCopier) Checkpoint(ctx context.Context, _ string) (batch.Txid, error) {
	select {
	case <-time.After(7 * 24 * time.Hour):
	case <-ctx.Done():
	}
	c.ended <- ctx.Err()
	return 7, ctx.Err()
}

// pipeListener connects in memory, so that a fake clock applies to the deadlines.
type pipeListener chan net.Conn

func (l pipeListener) Addr() net.Addr { return &net.UnixAddr{Name: "pipe"} }

func (l pipeListener) Close() error {
	close(l)
	return nil
}

func (l pipeListener) Accept() (net.Conn, error) {
	if conn, ok := <-l; ok {
		return conn, nil
	}
	return nil, net.ErrClosed
}

func (l pipeListener) dial(context.Context, string, string) (net.Conn, error) {
	client, server := net.Pipe()
	l <- server
	return client, nil
}

func TestCheckpointLastsUntilItIsCompleteOrItsClientLeaves(t *testing.T) {
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		copier := slowCopier{newBackend(), make(chan error, 1)}
		s := start(t, Config{Backend: copier, Listen: ListenOff})
		l := make(pipeListener)
		defer s.serve(l, needs(s, s.checkpoint), nil).http.Close()
		c := &Client{path: "pipe", base: "http://localhost"}
		c.use(&http.Transport{DialContext: l.dial})
		defer c.Close()

		if txid, err := c.Checkpoint(t.Context(), dir); txid != 7 || err != nil {
			t.Errorf("a slow copy: txid %d, %v", txid, err)
		}
		<-copier.ended

		impatient, cancel := context.WithTimeout(t.Context(), time.Hour)
		defer cancel()
		if _, err := c.Checkpoint(impatient, dir); err == nil {
			t.Error("the client did not leave")
		}
		if <-copier.ended == nil {
			t.Error("the copy continued without its client")
		}
	})
}

// Diff and Explain make slowCopier a Historian that first copies its store.
func (c slowCopier) Diff(ctx context.Context, _ string, _ batch.Txid, _ *batch.Txid, w RowWriter) error {
	txid, err := c.Checkpoint(ctx, "")
	if err != nil {
		return err
	}
	return w.Begin(txid, nil)
}

func (c slowCopier) Explain(ctx context.Context, _ ExplainQuery) (Explanation, error) {
	txid, err := c.Checkpoint(ctx, "")
	return Explanation{Txid: txid}, err
}

func TestDiffAndExplainWaitForTheCopyOfTheStore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := start(t, Config{Backend: slowCopier{newBackend(), make(chan error, 2)}, Listen: ListenOff})
		routes := http.NewServeMux()
		routes.Handle("/api/v1/states/{name}/diff", needs(s, s.diff))
		routes.Handle("/api/v1/states/{name}/explain", answer(s, s.costs.replay, explain))
		l := make(pipeListener)
		defer s.serve(l, routes, nil).http.Close()
		c := &Client{path: "pipe", base: "http://localhost"}
		c.use(&http.Transport{DialContext: l.dial})
		defer c.Close()

		var rows diffTable
		if err := c.Diff(t.Context(), "counts", 1, nil, &rows); rows.To != 7 || err != nil {
			t.Errorf("diff: txid %d, %v", rows.To, err)
		}
		q := ExplainQuery{State: "counts", Keys: []string{"a"}, Limit: 1, Timeout: time.Second}
		if x, err := c.Explain(t.Context(), q); x.Txid != 7 || err != nil {
			t.Errorf("explain: txid %d, %v", x.Txid, err)
		}
	})
}
