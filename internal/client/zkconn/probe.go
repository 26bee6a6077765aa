package zkconn

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/tridentd/tridentd/batch"
)

// probeTimeout bounds a probe: one connect timeout for the connection, and one for the session and its requests.
func (cfg *Config) probeTimeout() time.Duration { return 2 * cfg.ConnectTimeout }

// probe is a short session with one particular server. It bypasses the client library, which chooses servers itself
// and reconnects.
type probe struct {
	*line
	session granted
	stop    func() bool // ends the watch on the context
}

// openProbe opens a session and authenticates. All I/O ends with ctx, or after the connect timeout.
func openProbe(ctx context.Context, cfg *Config, server string) (*probe, *failure) {
	conn, f := connect(ctx, cfg, server)
	if f != nil {
		return nil, f
	}
	_ = conn.SetDeadline(time.Now().Add(cfg.ConnectTimeout))
	p := &probe{
		line: &line{Conn: conn, owner: &Conn{cfg: *cfg, now: time.Now}, gen: &generation{ctx: ctx}, server: server},
		stop: context.AfterFunc(ctx, func() { _ = conn.SetDeadline(time.Unix(1, 0)) }),
	}
	hello := make([]byte, 4+4+8) // length, protocol version, last zxid seen
	hello = binary.BigEndian.AppendUint32(hello, uint32(cfg.requestedTimeout().Milliseconds()))
	hello = binary.BigEndian.AppendUint64(hello, 0) // a new session
	hello = appendString(hello, string(make([]byte, passwordBytes)))
	binary.BigEndian.PutUint32(hello, uint32(len(hello)-4))
	if _, err := conn.Write(hello); err != nil {
		f = p.explainHandshake(err, "the session request")
	} else {
		_, p.session, f = p.greet()
		if f == nil {
			f = p.authenticate()
		}
	}
	if f != nil {
		p.close()
		return nil, f
	}
	return p, nil
}

func (p *probe) close() {
	if p.session.id != 0 {
		_, _ = p.Conn.Write(request(1, opClose, nil)) // otherwise the session expires
	}
	p.stop()
	hangUp(p.Conn)
}

// call sends a request and returns the error code and the body of the reply.
func (p *probe) call(op int32, body []byte) (code int32, reply []byte, err error) {
	if _, err := p.Conn.Write(request(1, op, body)); err != nil {
		return 0, nil, err
	}
	var head [4 + 16]byte // length, xid, zxid, error code
	if _, err := io.ReadFull(p.Conn, head[:]); err != nil {
		return 0, nil, err
	}
	n := int64(binary.BigEndian.Uint32(head[:])) - 16
	if n < 0 || n > 1<<20 {
		return 0, nil, errors.New("malformed reply " + sample(head[:]))
	}
	reply = make([]byte, n)
	_, err = io.ReadFull(p.Conn, reply)
	return int32(binary.BigEndian.Uint32(head[16:])), reply, err
}

// readRequest is the body of an exists or getData request without a watch.
func readRequest(path string) []byte { return append(appendString(nil, path), 0) }

func appendString(b []byte, s string) []byte {
	return append(binary.BigEndian.AppendUint32(b, uint32(len(s))), s...)
}

// rejectsSize reports whether a server answers a small request and closes the connection on one of size bytes. That is
// all that a client sees of jute.maxbuffer. The large request is a read with padding, which the server ignores.
func rejectsSize(ctx context.Context, cfg *Config, server string, size int) bool {
	ctx, cancel := context.WithTimeout(ctx, cfg.probeTimeout())
	defer cancel()
	p, f := openProbe(ctx, cfg, server)
	if f != nil {
		return false
	}
	defer p.close()
	body := readRequest("/")
	if code, _, err := p.call(opExists, body); err != nil || code == errNeedsAuth {
		return false
	}
	const header = 8 // xid and operation
	_, _, err := p.call(opExists, append(body, make([]byte, max(0, size-header-len(body)))...))
	return err != nil && !isTimeout(err)
}

// SizeLimit finds the size of the largest request that all servers accept, if that is below most. It returns the server
// with the lowest limit, or "" if none rejects a request of that size.
func (c *Conn) SizeLimit(ctx context.Context, most int) (server string, limit int) {
	limit = most
	for _, s := range c.cfg.Servers {
		if !rejectsSize(ctx, &c.cfg, s, limit) {
			continue
		}
		accepted, rejected := 0, limit
		for rejected-accepted > 1 {
			if size := (accepted + rejected) / 2; rejectsSize(ctx, &c.cfg, s, size) {
				rejected = size
			} else {
				accepted = size
			}
		}
		server, limit = s, accepted
	}
	return server, limit
}

// SameEnsemble returns a permanent error with CodeZKMixedEnsembles if a listed server does not know a znode that this
// session has created. The znode's name must be unique. It also returns the servers that it could not check.
//
// Comparing the servers' configurations would not do: members of one ensemble may name each other differently, and
// separate ensembles may use the same names.
func (c *Conn) SameEnsemble(ctx context.Context, path string) (unchecked []string, err error) {
	home, full := c.Session().Server, c.full(path)
	others := slices.DeleteFunc(slices.Clone(c.cfg.Servers), func(s string) bool { return s == home })
	lacks, answered := make([]bool, len(others)), make([]bool, len(others))
	var wg sync.WaitGroup
	for i, server := range others {
		wg.Go(func() { lacks[i], answered[i] = lacksNode(ctx, &c.cfg, server, full) })
	}
	wg.Wait()
	var foreign []string
	for i, server := range others {
		if !answered[i] {
			unchecked = append(unchecked, server)
		} else if lacks[i] {
			foreign = append(foreign, server)
		}
	}
	if len(foreign) == 0 {
		return unchecked, nil
	}
	if there, _, err := c.Exists(ctx, path); err != nil || !there {
		return append(unchecked, foreign...), err // the znode is gone, which proves nothing
	}
	return unchecked, newError(batch.Permanent, batch.CodeZKMixedEnsembles, fmt.Errorf(
		"the servers belong to different ensembles, so two processes could hold the lock: a znode created through %s "+
			"does not exist on %s", home, strings.Join(foreign, ", ")))
}

// lacksNode reports whether a server that has caught up with its leader lacks a znode, and whether it answered that.
func lacksNode(ctx context.Context, cfg *Config, server, path string) (lacks, answered bool) {
	ctx, cancel := context.WithTimeout(ctx, cfg.probeTimeout())
	defer cancel()
	p, f := openProbe(ctx, cfg, server)
	if f != nil {
		return false, false
	}
	defer p.close()
	if code, _, err := p.call(opSync, appendString(nil, "/")); err != nil || code != 0 {
		return false, false
	}
	code, _, err := p.call(opExists, readRequest(path))
	// Only a znode that exists has an ACL that can deny the request.
	return code == errNoNode, err == nil && (code == 0 || code == errNoNode || code == errNoPermission)
}
