//go:build realsql

package pgsource

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/tridentd/tridentd/internal/format/rowchange"
	"github.com/tridentd/tridentd/internal/test/testenv"
)

// slowInbox takes long to receive a deletion, as it would for a large transaction, and is full from then on.
type slowInbox struct {
	*memoryInbox
	arrival time.Duration
	fullAt  time.Time
	waits   chan context.Context
}

func (in *slowInbox) Append(ctx context.Context, table int, record []byte) error {
	var c rowchange.Change
	if err := c.Decode(record, 1); err != nil {
		return err
	}
	if c.Op == rowchange.Delete {
		time.Sleep(in.arrival)
		in.fullAt = time.Now()
	}
	return in.memoryInbox.Append(ctx, table, record)
}

func (in *slowInbox) Full() bool { return !in.fullAt.IsZero() }

func (in *slowInbox) Wait(ctx context.Context) error {
	if !in.Full() {
		return nil
	}
	select {
	case in.waits <- ctx:
	default:
	}
	<-ctx.Done()
	return context.Cause(ctx)
}

func TestTheStreamStaysOpenAfterALargeTransactionUntilAShutdown(t *testing.T) {
	t.Parallel()
	server := testenv.OwnPostgres(t, testenv.Set("wal_level", "logical"))
	f := fixtureOn(t, server, 100*time.Millisecond)
	f.sql("ALTER SYSTEM SET wal_level = logical") // for the restart
	in := &slowInbox{memoryInbox: f.in, arrival: 4 * time.Second, waits: make(chan context.Context, 1)}
	ctx, fail := context.WithCancelCause(t.Context())
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	running.Go(func() {
		var err error
		for err == nil {
			err = f.Run(ctx, in)
		}
		fail(err)
	})
	if err := f.Sync(ctx); err != nil {
		t.Fatal(err)
	}

	f.sql("DELETE FROM a")
	f.until(func() bool { return len(in.waits) > 0 })
	waiting := <-in.waits
	if deadline, _ := waiting.Deadline(); deadline.Sub(in.fullAt) < in.arrival {
		t.Errorf("the stream waits only %s after a transaction of %s", deadline.Sub(in.fullAt), in.arrival)
	}

	f.sql("INSERT INTO a VALUES (3)") // the server does not end while a client has not received this
	f.admin.close()
	server.Stop(t)
	<-waiting.Done()
	if errors.Is(context.Cause(waiting), errStalled) {
		t.Error("the shutdown has not ended the wait")
	}
	log, err := os.ReadFile(filepath.Join(server.Dir(), "stdout.log"))
	if err != nil {
		t.Fatal(err)
	}
	if !strings.Contains(string(log), "database system is shut down") {
		t.Errorf("the server has not shut down gracefully:\n%s", log)
	}

	server.Start(t) // for the fixture's cleanup
	if f.admin, err = f.db.connect(t.Context(), forQueries); err != nil {
		t.Fatal(err)
	}
}
