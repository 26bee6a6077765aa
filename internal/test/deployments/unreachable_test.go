package deployments

import (
	"net"
	"testing"

	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/state/redisstate"
)

// hangingUp returns the address of a server that closes each connection, and a channel that receives for each.
func hangingUp(t *testing.T) (address string, connected <-chan struct{}) {
	l, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	connections := make(chan struct{}, 1)
	go func() {
		for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
			conn.Close()
			select {
			case connections <- struct{}{}:
			default:
			}
		}
	}()
	return l.Addr().String(), connections
}

func TestAStartDoesNotMigrateWhileItsExternalStateIsUnreachable(t *testing.T) {
	s := newSite(t)
	d := newDatabase(t)
	s.deploy(writtenThrough(d.store, 1, cash{5}))
	address, connected := hangingUp(t)
	v2 := writtenThrough(redisstate.Redis("redis://"+address), 2, withPoints{6, 700}, accept("points"))
	h := start(t, v2, engine.Options{DataDir: s.dir})
	for range 3 { // the check is repeated
		select {
		case <-connected:
		case <-h.Done():
			t.Fatalf("the run has ended: %v", h.Wait())
		}
	}
	stop(t, h)
	s.deploy(writtenThrough(d.store, 2, cash{7}), holds("rows", map[int64]cash{1: {5}, 2: {7}}))
}
