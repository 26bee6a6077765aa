//go:build realkafka

package processtest

import (
	"bytes"
	"encoding/binary"
	"io"
	"net"
	"net/netip"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
)

// link is one worker's network: a proxy for each broker. It replaces the brokers' addresses in all responses, so that
// the worker never learns a way around it.
type link struct {
	addrs     string // comma-separated
	listeners []net.Listener
	renames   [][2][]byte
	cut       sync.RWMutex         // held for writing while no traffic passes
	trap      atomic.Pointer[trap] // nil if there is none
}

func newLink(t *testing.T, brokers []string) *link {
	l := &link{}
	var addrs []string
	for _, broker := range brokers {
		listener, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		addr := listener.Addr().String()
		l.listeners, addrs = append(l.listeners, listener), append(addrs, addr)
		l.renames = append(l.renames, [2][]byte{endpoint(broker), endpoint(addr)})
	}
	l.addrs = strings.Join(addrs, ",")
	for i, listener := range l.listeners {
		go func() {
			for {
				client, err := listener.Accept()
				if err != nil {
					return
				}
				go l.serve(client, brokers[i])
			}
		}()
	}
	return l
}

// endpoint returns an address as Kafka's protocol encodes it: the host, followed by the port in four bytes.
func endpoint(addr string) []byte {
	a := netip.MustParseAddrPort(addr)
	return binary.BigEndian.AppendUint32([]byte(a.Addr().String()), uint32(a.Port()))
}

// close stops listening. Connections end with the worker.
func (l *link) close() {
	l.setTrap(nil)
	for _, listener := range l.listeners {
		listener.Close()
	}
}

func (l *link) serve(client net.Conn, broker string) {
	defer client.Close()
	server, err := net.Dial("tcp", broker)
	if err != nil {
		return
	}
	go func() {
		defer server.Close()
		l.forward(client, server, nil)
	}()
	l.forward(server, client, l.renames)
}

// forward copies messages. One that a cut holds up arrives afterwards, even if its sender has given up.
func (l *link) forward(from, to net.Conn, renames [][2][]byte) {
	for {
		message := make([]byte, 4)
		if _, err := io.ReadFull(from, message); err != nil {
			return
		}
		message = append(message, make([]byte, binary.BigEndian.Uint32(message))...)
		if _, err := io.ReadFull(from, message[4:]); err != nil {
			return
		}
		if isRequest := renames == nil; isRequest {
			l.trap.Load().pass(message)
		}
		l.cut.RLock()
		for _, r := range renames {
			if bytes.Contains(message, r[0]) {
				message = bytes.ReplaceAll(message, r[0], r[1])
			}
		}
		l.cut.RUnlock()
		if _, err := to.Write(message); err != nil {
			return
		}
	}
}
