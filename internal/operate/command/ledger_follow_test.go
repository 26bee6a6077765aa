package command

import (
	"context"
	"errors"
	"testing"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/server"
	"github.com/tridentd/tridentd/txstate"
)

// closedStore is a daemon that refuses to read its ledger, and exits once it has reported its status.
type closedStore struct {
	server.Backend
	status server.Status
	exit   func()
}

func (d closedStore) Status(context.Context) server.Status {
	d.exit()
	return d.status
}

func (closedStore) Ledger(context.Context, batch.Txid, batch.Txid, func(*txstate.Entry) error) error {
	return errors.New("the store is closed")
}

func TestFollowEndsWithADaemonThatHasClosedItsStore(t *testing.T) {
	for _, stopping := range []bool{true, false} {
		alive, exit := context.WithCancel(t.Context())
		d, dir := closedStore{status: server.Status{Stopping: stopping, Ready: !stopping}, exit: exit}, t.TempDir()
		s, err := server.Start(server.Config{Backend: d, Listen: server.ListenOff, SocketDir: dir})
		if err != nil {
			t.Fatal(err)
		}
		closed := make(chan error)
		context.AfterFunc(alive, func() { closed <- s.Close(t.Context()) })
		err = followLedger(t.Context(), nil, dir, 0, nil, func() error { return nil })
		if (err == nil) != stopping {
			t.Errorf("stopping %t: %v", stopping, err)
		}
		exit()
		if err := <-closed; err != nil {
			t.Fatal(err)
		}
	}
}
