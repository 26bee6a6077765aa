//go:build realsql

package delivery_test

import (
	"bytes"
	"fmt"
	"net"
	"net/url"
	"sync/atomic"
	"testing"

	"github.com/tridentd/tridentd/internal/test/e2e"
	"github.com/tridentd/tridentd/internal/test/testenv"
)

// cutCommits stands before a database, and cuts the connection at COMMITs of transactions that move a txid: by turns when the server
// has done one, and before it gets one, with one between that is left alone. It returns the URL to connect to, and counts such COMMITs.
func cutCommits(t *testing.T, database string, commits *atomic.Int64) string {
	u, err := url.Parse(database)
	if err != nil {
		t.Fatal(err)
	}
	l, target := testenv.Listen(t), u.Host
	t.Cleanup(func() { l.Close() })
	serve := func(client net.Conn) {
		defer client.Close()
		server, err := net.Dial("tcp", target)
		if err != nil {
			return
		}
		defer server.Close()
		var deaf atomic.Bool
		go func() {
			defer client.Close()
			for buf := make([]byte, 64<<10); ; {
				n, err := server.Read(buf)
				if err != nil || deaf.Load() {
					return
				}
				client.Write(buf[:n])
			}
		}()
		for buf, moved := make([]byte, 64<<10), false; ; {
			n, err := client.Read(buf)
			if err != nil {
				return
			}
			moved = moved || bytes.Contains(buf[:n], []byte("SET txid"))
			if moved && bytes.Contains(buf[:n], []byte("commit\x00")) {
				moved = false
				switch commits.Add(1) % 4 {
				case 1:
					deaf.Store(true)
				case 3:
					return
				}
			}
			server.Write(buf[:n])
		}
	}
	go func() {
		for {
			client, err := l.Accept()
			if err != nil {
				return
			}
			go serve(client)
		}
	}()
	u.Host = l.Addr().String()
	return u.String()
}

// TestCommitOfUnknownOutcome: ten batches of ten rows go to a state in PostgreSQL, from a source of either mode, while COMMITs are cut off.
func TestCommitOfUnknownOutcome(t *testing.T) {
	t.Parallel()
	for _, mode := range []string{"transactional", "opaque"} {
		t.Run(mode, func(t *testing.T) {
			b, w := e2e.FakeBrokers(t), newTables(t, "postgres")
			b.Topic("t", 1)
			var values []string
			for i := range 100 {
				values = append(values, fmt.Sprint(i))
			}
			b.Produce("t", values...)
			var commits atomic.Int64
			j := e2e.NewJob(t, b, `pipeline: cut
batch: {max_records: 10}
sources: {in: {kafka: {brokers: BROKERS, topics: [t], mode: `+mode+`}, decode: string}}
streams: {counts: {from: in, steps: [{group_by: value}, {aggregate: {n: count()}}]}}
states: {counts: {postgres: {url: "`+cutCommits(t, w.url, &commits)+`"}}}
`)
			j.Tells(j.Run(0), "the state's table holds the batch already")
			var rows, sum, txid int64
			w.row(t, "SELECT count(*), sum(n), (SELECT txid FROM tridentd_sinks) FROM counts", &rows, &sum, &txid)
			// Only the three that the server never got are sent again.
			if rows != 100 || sum != 100 || txid != 10 || commits.Load() != 13 {
				t.Errorf("%d rows that come to %d, at txid %d, after %d COMMITs", rows, sum, txid, commits.Load())
			}
		})
	}
}
