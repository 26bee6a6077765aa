//go:build realsql

package sqldb

import (
	"context"
	"fmt"
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/tridentd/tridentd/internal/test/testenv"
)

// throughBalancer returns the URL of a proxy for a server. It keeps a client's connection open after the server has
// closed its own.
func throughBalancer(t *testing.T, server *testenv.PostgresServer) string {
	listener := testenv.Listen(t)
	t.Cleanup(func() { listener.Close() })
	address := server.Addr(t)
	forward := func(client net.Conn) {
		defer client.Close()
		backend, err := net.Dial("tcp", address)
		if err != nil {
			return
		}
		defer backend.Close()
		go io.Copy(client, backend)
		io.Copy(backend, client)
		io.Copy(io.Discard, client)
	}
	go func() {
		for {
			client, err := listener.Accept()
			if err != nil {
				return
			}
			go forward(client)
		}
	}()
	return strings.Replace(server.URL, address, listener.Addr().String(), 1)
}

func connectForTest(t *testing.T, url string) *pgconn.PgConn {
	t.Helper()
	cfg, err := PostgresSession(url, "")
	if err != nil {
		t.Fatal(err)
	}
	c, err := ConnectPostgres(t.Context(), url, "", cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close(context.Background()) })
	return c
}

// awaitActivity inspects the backend of a connection until it has an activity.
func awaitActivity(t *testing.T, c *pgconn.PgConn, want activity) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	for socketOf(c).backend.Load().inspect(ctx) != want {
		if ctx.Err() != nil {
			t.Fatalf("the backend never has activity %d", want)
		}
		time.Sleep(10 * time.Millisecond)
	}
}

func TestAVanishedBackendIsNoticedBehindABalancer(t *testing.T) {
	t.Parallel()
	server := testenv.Postgres(t)
	c := connectForTest(t, throughBalancer(t, server))
	awaitActivity(t, c, awaitsRequest)
	server.Exec(t, fmt.Sprintf("SELECT pg_terminate_backend(%d)", c.PID()))
	awaitActivity(t, c, isGone)
}

func TestABackendBehindAPoolerIsNeverGone(t *testing.T) {
	t.Parallel()
	c := connectForTest(t, testenv.PgBouncer(t, testenv.Postgres(t).URL))
	if found := socketOf(c).backend.Load().inspect(t.Context()); found != mayBeWorking {
		t.Errorf("it has activity %d", found)
	}
}
