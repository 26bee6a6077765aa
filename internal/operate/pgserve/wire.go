package pgserve

import (
	"bufio"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"os"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/tridentd/tridentd/internal/base/pgerror"
	"github.com/tridentd/tridentd/internal/base/quota"
)

// flushAt is how many bytes of answers are collected before they are written.
const flushAt = 32 << 10

// wire frames the messages of a connection, and pgproto3 encodes and decodes them. pgproto3.Backend does not fit: it
// allocates a body before its size can be charged to a budget, and reads ahead of the start of TLS.
type wire struct {
	conn net.Conn
	in   *bufio.Reader
	// arrivals is beneath in, and beneath TLS.
	arrivals *countedReader
	body     []byte // of the last small message
	out      []byte
	// patience is for how long a write may wait for the client.
	patience time.Duration
	reader   *quota.Reader
	broken   error // the first failure to write
}

func newWire(conn net.Conn, patience time.Duration) *wire {
	arrivals := &countedReader{from: conn}
	return &wire{conn: conn, in: bufio.NewReaderSize(arrivals, smallMessage), arrivals: arrivals, patience: patience}
}

// countedReader counts the bytes that have been read.
type countedReader struct {
	from  io.Reader
	bytes atomic.Int64
}

// Read implements io.Reader.
func (r *countedReader) Read(p []byte) (int, error) {
	n, err := r.from.Read(p)
	r.bytes.Add(int64(n))
	return n, err
}

// length reads the length of a message, and returns that of its body.
func (w *wire) length(most int) (int, error) {
	field, err := w.in.Peek(4)
	if err != nil {
		return 0, err
	}
	n := int(int32(binary.BigEndian.Uint32(field))) - 4
	switch {
	case n < 0:
		return 0, failure(pgerror.ProtocolViolation, "invalid message length")
	case n > most:
		return 0, failure(pgerror.ProtocolViolation, "a message of %d bytes is longer than the limit of %d", n, most)
	}
	_, err = w.in.Discard(4)
	return n, err
}

// header reads the type of a message and the length of its body.
func (w *wire) header(most int) (kind byte, n int, err error) {
	if kind, err = w.in.ReadByte(); err != nil {
		return 0, 0, err
	}
	n, err = w.length(most)
	return kind, n, err
}

// read returns the next n bytes. They are valid until the next call.
func (w *wire) read(n int) ([]byte, error) {
	body := w.body
	if cap(body) < n {
		body = make([]byte, n)
	}
	if n <= smallMessage {
		w.body = body
	}
	_, err := io.ReadFull(w.in, body[:n])
	return body[:n], err
}

// decode fills a message from its body.
func decode(m pgproto3.FrontendMessage, body []byte) error {
	if err := m.Decode(body); err != nil {
		return failure(pgerror.ProtocolViolation, "invalid message: %v", err)
	}
	return nil
}

// send adds a message to those that the next flush writes.
func (w *wire) send(m pgproto3.BackendMessage) {
	out, err := m.Encode(w.out)
	if err != nil {
		w.broken = err
		return
	}
	w.out = out
}

// begin starts a message whose body the caller appends to out. finish takes its result.
func (w *wire) begin(kind byte) (start int) {
	w.out = append(w.out, kind, 0, 0, 0, 0)
	return len(w.out) - 5
}

func (w *wire) finish(start int) {
	binary.BigEndian.PutUint32(w.out[start+1:], uint32(len(w.out)-start-1))
}

func (w *wire) flushIfFull() error {
	if len(w.out) < flushAt {
		return w.broken
	}
	return w.flush()
}

func (w *wire) flush() error {
	w.write(w.out)
	w.out = w.out[:0]
	if cap(w.out) > 2*flushAt {
		w.out = nil
	}
	return w.broken
}

// write sends bytes at once. A failure is left in w.broken.
func (w *wire) write(b []byte) {
	if w.broken != nil || len(b) == 0 {
		return
	}
	w.broken = w.conn.SetWriteDeadline(time.Now().Add(w.patience))
	if w.broken == nil {
		_, w.broken = w.reader.Write(w.conn, b)
	}
}

// awaitHangup blocks until the client has closed the connection, and then returns true. It returns false if the read
// deadline passes or the buffer is full. It consumes no input.
func (w *wire) awaitHangup() bool {
	for {
		if _, err := w.in.Peek(w.in.Buffered() + 1); err != nil {
			return !errors.Is(err, os.ErrDeadlineExceeded) && !errors.Is(err, bufio.ErrBufferFull)
		}
	}
}

// longAgo is a deadline that has passed.
var longAgo = time.Unix(1, 0)

// peekedConn is a connection whose first bytes have been read into a buffer.
type peekedConn struct {
	net.Conn
	in *bufio.Reader
}

// Read implements net.Conn.
func (c peekedConn) Read(p []byte) (int, error) { return c.in.Read(p) }
