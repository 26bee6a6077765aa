package testenv

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"testing"
	"time"

	"github.com/tridentd/tridentd/internal/base/platform"
)

// The ports of Listen are below the range that Linux uses for outgoing connections and for port 0, and above the range
// that scripts/servers picks from.
const firstPort, lastPort = 30_100, 32_700

// Listen listens on 127.0.0.1, on a port that stays reserved until the test ends. The test can close the listener and
// call ListenAgain.
func Listen(tb testing.TB) net.Listener {
	tb.Helper()
	var err error
	for range 100 {
		addr := fmt.Sprintf("127.0.0.1:%d", firstPort+rand.IntN(lastPort-firstPort))
		// The UDP port of the same number is the reservation, which other test processes see too.
		var reservation net.PacketConn
		if reservation, err = net.ListenPacket("udp", addr); err != nil {
			continue
		}
		tb.Cleanup(func() { hangUp(reservation) })
		var l net.Listener
		if l, err = net.Listen("tcp", addr); err == nil {
			return l
		}
	}
	tb.Fatalf("testenv: no port from %d to %d is free: %v", firstPort, lastPort, err)
	return nil
}

// ListenAgain listens on an address of Listen whose listener was closed. It waits for a child process of another test,
// which holds a copy of that listener between its fork and its exec.
func ListenAgain(addr string) (net.Listener, error) {
	for deadline := time.Now().Add(time.Minute); ; time.Sleep(10 * time.Millisecond) {
		l, err := net.Listen("tcp", addr)
		if !errors.Is(err, platform.ErrAddressInUse) || time.Now().After(deadline) {
			return l, err
		}
	}
}
