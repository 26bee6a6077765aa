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
