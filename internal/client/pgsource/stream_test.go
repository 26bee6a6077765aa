//go:build realsql

package pgsource

import (
	"context"
	"errors"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/tridentd/tridentd/internal/format/rowchange"
	"github.com/tridentd/tridentd/internal/test/testenv"
)

// slowInbox takes long to receive a deletion, as it would for a large transaction, and is full from then on. Its
// store is then busy too, so saves do not end.
type slowInbox struct {
	*memoryInbox
	arrival time.Duration
	fullAt  atomic.Pointer[time.Time]
	saving  atomic.Bool
	waits   chan context.Context
}

func (in *slowInbox) Append(ctx context.Context, table int, record []byte) error {
	var c rowchange.Change
	if err := c.Decode(record, 1); err != nil {
		return err
	}
	if c.Op == rowchange.Delete {
		time.Sleep(in.arrival)
		in.fullAt.Store(new(time.Now()))
	}
	return in.memoryInbox.Append(ctx, table, record)
}

func (in *slowInbox) Full() bool { return in.fullAt.Load() != nil }

func (in *slowInbox) Save(ctx context.Context, state []byte) error {
	if !in.Full() {
		return in.memoryInbox.Save(ctx, state)
	}
	in.saving.Store(true)
	<-ctx.Done()
	return context.Cause(ctx)
}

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
	f.until(func() bool { return len(in.waits) > 0 && in.saving.Load() })
	waiting := <-in.waits
	deadline, _ := waiting.Deadline()
	if patience := deadline.Sub(*in.fullAt.Load()); patience < in.arrival {
		t.Errorf("the stream waits only %s after a transaction of %s", patience, in.arrival)
	}
	if waiting.Err() != nil {
		t.Errorf("the wait has ended before the shutdown: %v", context.Cause(waiting))
	}

	f.sql("INSERT INTO a VALUES (3)") // the server does not end while a client has not received this
	f.admin.close()
	server.Stop(t)
	<-waiting.Done()
	if errors.Is(waiting.Err(), context.DeadlineExceeded) {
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

func TestARefusedLoginIsNotAShutdown(t *testing.T) {
	t.Parallel()
	server := testenv.OwnPostgres(t, testenv.Set("wal_level", "logical"))
	f := fixtureOn(t, server, time.Second)
	f.sql("CREATE ROLE limited LOGIN PASSWORD 'right' CONNECTION LIMIT 0")
	f.sql("CREATE ROLE ordinary LOGIN PASSWORD 'right'")
	f.sql("REVOKE CONNECT ON DATABASE template1 FROM PUBLIC")
	address, err := url.Parse(f.db.URL)
	if err != nil {
		t.Fatal(err)
	}
	for _, login := range []struct{ user, password, database string }{
		{"limited", "right", address.Path},
		{"limited", "wrong", address.Path},
		{"ordinary", "right", "/template1"},
		{"ordinary", "right", "/template0"}, // it allows no connections
	} {
		address.User = url.UserPassword(login.user, login.password)
		address.Path = login.database
		c, err := Database{URL: address.String()}.connect(t.Context(), forQueries)
		c.close()
		if !refusesOnlyLogin(err) {
			t.Errorf("%v: %v", login, err)
		}
	}
}
