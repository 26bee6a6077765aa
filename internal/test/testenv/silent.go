package testenv

import (
	"bytes"
	"context"
	"encoding/binary"
	"io"
	"net"
)

// The dialers in this file stand for servers that hang. They use no sockets, so that a test can check time limits on the
// fake clock of testing/synctest.

// DialHanging never connects.
func DialHanging(ctx context.Context, _, _ string) (net.Conn, error) {
	<-ctx.Done()
	return nil, ctx.Err()
}

// DialSilent connects to a server that reads everything and never answers.
func DialSilent(context.Context, string, string) (net.Conn, error) {
	return pipeTo(func(net.Conn) {}), nil
}

// DialStalledZooKeeper connects to a ZooKeeper server that grants a session and answers a first request for the
// ensemble's configuration, so that it passes a probe. It answers nothing else.
func DialStalledZooKeeper(context.Context, string, string) (net.Conn, error) {
	return pipeTo(func(conn net.Conn) {
		// net.Pipe returns one write for each read, and clients write whole frames.
		request := make([]byte, 1024)
		if n, _ := conn.Read(request); n < 20 { // a command such as srvr
			return
		}
		session := make([]byte, 4+4+4+8+4+16)
		binary.BigEndian.PutUint32(session, uint32(len(session)-4))
		copy(session[8:12], request[16:20])          // the requested timeout
		binary.BigEndian.PutUint64(session[12:], 1)  // the session's id
		binary.BigEndian.PutUint32(session[20:], 16) // the length of its password
		_, _ = conn.Write(session)
		if n, _ := conn.Read(request); bytes.Contains(request[:n], []byte("/zookeeper/config")) {
			empty := make([]byte, 4+4+8+4) // length, xid, zxid, error code
			binary.BigEndian.PutUint32(empty, uint32(len(empty)-4))
			copy(empty[4:8], request[4:8])
			_, _ = conn.Write(empty)
		}
	}), nil
}

// pipeTo returns a connection to a server that calls begin, and then discards its input until the client closes.
func pipeTo(begin func(net.Conn)) net.Conn {
	client, server := net.Pipe()
	go func() {
		begin(server)
		_, _ = io.Copy(io.Discard, server)
	}()
	return client
}
