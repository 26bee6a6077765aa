package pgserve

import (
	"bytes"
	"errors"
	"io"
	"net"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/tridentd/tridentd/internal/base/pgerror"
	"github.com/tridentd/tridentd/internal/base/sqltype"
	"github.com/tridentd/tridentd/internal/operate/pgvalue"
)

// scriptedConn is a loopback client that has sent all of its input.
type scriptedConn struct {
	net.Conn
	in  *bytes.Reader
	out bytes.Buffer
}

func (c *scriptedConn) Read(p []byte) (int, error) { return c.in.Read(p) }
func (*scriptedConn) Close() error                 { return nil }
func (*scriptedConn) RemoteAddr() net.Addr         { return &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)} }

func (*scriptedConn) SetReadDeadline(time.Time) error  { return nil }
func (*scriptedConn) SetWriteDeadline(time.Time) error { return nil }

func (c *scriptedConn) Write(p []byte) (int, error) {
	if c.out.Len() > 1<<20 {
		return 0, io.ErrClosedPipe
	}
	return c.out.Write(p)
}

func encoded(messages ...pgproto3.FrontendMessage) (all []byte) {
	for _, m := range messages {
		all = must(m.Encode(all))
	}
	return all
}

var startup = encoded(&pgproto3.StartupMessage{ProtocolVersion: pgproto3.ProtocolVersion30, Parameters: map[string]string{"user": "u"}})

// play runs a session to the end of its input. It checks that the answers are well-formed, that none is an internal
// error, and that the session leaves nothing behind.
func play(t *testing.T, s *server, input []byte) {
	conn := &scriptedConn{in: bytes.NewReader(input)}
	ses := newSession(s, conn)
	s.run(ses)
	if ses.snapshots != 0 || s.memory.used.Load() != 0 || len(s.allSessions()) != 0 {
		t.Fatalf("the session has left %d snapshots and %d bytes", ses.snapshots, s.memory.used.Load())
	}
	answers := pgproto3.NewFrontend(bytes.NewReader(bytes.TrimPrefix(bytes.TrimPrefix(conn.out.Bytes(), []byte("N")), []byte("N"))), nil)
	for {
		m, err := answers.Receive()
		if errors.Is(err, io.ErrUnexpectedEOF) {
			return
		}
		if e, ok := m.(*pgproto3.ErrorResponse); err != nil || ok && e.Code == string(pgerror.InternalError) {
			t.Fatalf("%v: %+v", err, m)
		}
	}
}

// quickly ends a statement after a short time, because the client has then hung up.
func quickly(l *limits) { l.slow = 200 * time.Millisecond }

func FuzzSession(f *testing.F) {
	s := newWorld(f).serve(quickly)
	for _, text := range []string{
		"BEGIN ISOLATION LEVEL REPEATABLE READ; SAVEPOINT a; DECLARE c BINARY CURSOR WITH HOLD FOR SELECT * FROM orders; FETCH 2 c; " +
			"MOVE ABSOLUTE 5 c; ROLLBACK TO a; COMMIT AND CHAIN; CLOSE ALL",
		"SET LOCAL TimeZone = 'Asia/Tokyo'; SET search_path = sales; SHOW ALL; RESET ALL; DISCARD ALL",
		"PREPARE p (int) AS SELECT $1 + 1, $2; EXECUTE p (1, 'x'); DEALLOCATE p",
		"COPY orders (id, tags) TO STDOUT (FORMAT csv, HEADER, FORCE_QUOTE *); COPY revenue TO STDOUT BINARY",
		"SELECT indexrelid::regclass, unnest(indkey), generate_subscripts(indkey, 1), pg_get_indexdef(indexrelid, 1, true), " +
			"format_type('int[]'::regtype, 3), set_config('a.b', 'c', true) FROM pg_index",
	} {
		f.Add(append(bytes.Clone(startup), encoded(&pgproto3.Query{String: text})...))
	}
	f.Add(append(encoded(&pgproto3.SSLRequest{}), startup...))
	f.Add(encoded(&pgproto3.CancelRequest{ProcessID: 1, SecretKey: []byte("1234")}))
	f.Add(append(bytes.Clone(startup), encoded(
		&pgproto3.Parse{Name: "s", Query: "SELECT * FROM orders WHERE id > $1 AND mood = $2", ParameterOIDs: []uint32{21}},
		&pgproto3.Describe{ObjectType: 'S', Name: "s"},
		&pgproto3.Bind{
			DestinationPortal: "p", PreparedStatement: "s", ParameterFormatCodes: []int16{1}, Parameters: [][]byte{{0, 1}, []byte("ok")},
			ResultFormatCodes: []int16{1},
		},
		&pgproto3.Describe{ObjectType: 'P', Name: "p"}, &pgproto3.Execute{Portal: "p", MaxRows: 2}, &pgproto3.Flush{},
		&pgproto3.Query{String: "FETCH p"}, &pgproto3.Close{ObjectType: 'S', Name: "s"}, &pgproto3.Sync{}, &pgproto3.Terminate{},
	)...))
	f.Fuzz(func(t *testing.T, input []byte) { play(t, s, input) })
}

// FuzzParameter sends a value of any type, and reads it back in both formats.
func FuzzParameter(f *testing.F) {
	s := newWorld(f).serve(quickly)
	var oids []uint32
	for _, t := range pgvalue.BuiltIns {
		oids = append(oids, sqltype.Opaque(t.Name).OID(), sqltype.Opaque(t.Name).ArrayOf().OID())
	}
	for i, oid := range oids {
		element := oids[i&^1]
		array := []byte{0, 0, 0, 1, 0, 0, 0, 0, 0, 0, byte(element >> 8), byte(element), 0, 0, 0, 1, 0, 0, 0, 1, 0, 0, 0, 4, 0, 0, 0, 49}
		samples := [][]byte{{1}, {0, 1}, {0x7f, 0xff, 0xff, 0xfe}, {0x80, 0, 0, 0, 0, 0, 0, 1}, {0, 1, 0, 0, 0x40, 0, 0, 2, 0, 7}, bytes.Repeat([]byte{0x80}, 16)}
		text := "1"
		if oid != element {
			samples, text = [][]byte{array}, "{1,NULL}"
		}
		if t, _ := pgvalue.Declared(oid); !t.Elem().IsOpaque() {
			for _, data := range samples {
				f.Add(uint8(i), true, data)
			}
		}
		f.Add(uint8(i), false, []byte(text))
	}
	f.Fuzz(func(t *testing.T, kind uint8, isBinary bool, data []byte) {
		bind := &pgproto3.Bind{Parameters: [][]byte{data}, ResultFormatCodes: []int16{0, 0, 1}}
		if isBinary {
			bind.ParameterFormatCodes = []int16{1}
		}
		play(t, s, append(bytes.Clone(startup), encoded(
			&pgproto3.Parse{Query: "SELECT $1, $1::text, $1", ParameterOIDs: []uint32{oids[int(kind)%len(oids)]}},
			bind, &pgproto3.Execute{}, &pgproto3.Sync{},
		)...))
	})
}
