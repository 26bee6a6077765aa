//go:build realkafka && realsql

package processtest

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/delay"
	"github.com/tridentd/tridentd/server"
)

// This file reads every process throughout a step. An answer must be an error, or be what PostgreSQL computes for one of the
// step's versions from the input of one txid. A txid has known offsets in Kafka, and follows one of the step's
// transactions in the database.

// watch collects the answers of one step. Its methods accept nil, and are safe for concurrent use.
type watch struct {
	s     *scenario
	first int // the number of changes before the step

	mu        sync.Mutex
	versions  []*sqlFile
	answers   []answer
	positions map[batch.Txid][]server.Position
}

// watching runs a step while it reads the processes, and then checks their answers.
func (s *scenario) watching(step func()) {
	w := &watch{s: s, first: len(s.data.changes), versions: []*sqlFile{s.file}, positions: map[batch.Txid][]server.Position{}}
	s.watch = w
	defer func() { s.watch = nil }()
	ctx, cancel := context.WithCancel(s.t.Context())
	var readers sync.WaitGroup
	defer readers.Wait()
	defer cancel()
	for _, r := range s.replicas {
		rng := rand.New(rand.NewPCG(s.rng.Uint64(), 0))
		readers.Go(func() { w.keepReading(ctx, rng, r) })
	}
	step()
	cancel()
	readers.Wait()
	w.check()
}

func (w *watch) addVersion(f *sqlFile) {
	if w == nil {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if !slices.Contains(w.versions, f) {
		w.versions = append(w.versions, f)
	}
}

// relations names the tables and views of all versions so far.
func (w *watch) relations() (names []string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, f := range w.versions {
		for _, st := range f.where(func(st *statement) bool { return st.isView() || st.keyed }) {
			names = append(names, st.name)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

func (w *watch) keepReading(ctx context.Context, rng *rand.Rand, r *replica) {
	const pause = 20 * time.Millisecond // leaves the cores to the processes
	for delay.Sleep(ctx, pause) == nil {
		w.read(ctx, r, pick(rng, readerKinds), pick(rng, w.relations()))
	}
}

// readAll reads each relation once.
func (w *watch) readAll(r *replica) {
	if w == nil {
		return
	}
	for _, name := range w.relations() {
		w.read(w.s.t.Context(), r, readerKinds[0], name)
	}
}

// read notes one answer. Any error is allowed.
func (w *watch) read(ctx context.Context, r *replica, kind readerKind, relation string) {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second) // a read can wait for a handover
	defer cancel()
	client, err := server.Dial(filepath.Join(r.dir, w.s.data.name))
	if err != nil {
		return
	}
	defer client.Close()
	w.notePositions(ctx, client)
	a := answer{replica: r.name, reader: kind.name, relation: relation}
	if err := kind.read(ctx, client, &a); err != nil {
		return
	}
	w.notePositions(ctx, client)
	slices.Sort(a.rows)
	w.mu.Lock()
	defer w.mu.Unlock()
	w.answers = append(w.answers, a)
}

func (w *watch) notePositions(ctx context.Context, client *server.Client) {
	at, err := client.Positions(ctx)
	if err != nil {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.positions[at.Txid] = at.Positions
}

// check compares the answers with PostgreSQL's. It leaves out those that have come with the warning of a removed view, and
// the few whose txid has passed before its offsets could be read.
func (w *watch) check() {
	right := map[string]bool{}
	for _, a := range w.answers {
		if _, known := w.positions[a.txid]; !known || a.removed {
			continue
		}
		key := fmt.Sprint(a.relation, a.txid, a.wide, a.partial, a.rows)
		if !right[key] && !w.isPossible(&a) {
			w.s.t.Fatalf("%s, by %s: no version has these rows in %s at txid %d: %q", a.replica, a.reader, a.relation, a.txid, a.rows)
		}
		right[key] = true
		w.s.edits.addRead(a.reader)
	}
}

func (w *watch) isPossible(a *answer) bool {
	d := w.s.data
	query := "SELECT " + strings.Join(a.columns(), ", ") + " FROM " + a.relation
	fits := func(st *statement) bool { return st.name == a.relation && st.wide == a.wide }
	for n := len(d.changes); n >= w.first; n-- {
		if n > w.first && (!d.changes[n-1].commits || d.tables[d.changes[n-1].table] != replication) {
			continue
		}
		tables := d.tablesAt(n, w.positions[a.txid])
		for _, f := range w.versions {
			if f.where(fits) == nil {
				continue
			}
			want, err := answerOf(w.s.t.Context(), d.db, tables+" SELECT * FROM ("+f.forPostgres(query)+") q")
			w.s.must(err)
			if slices.Equal(a.rows, want) || a.partial && slices.Contains(want, a.rows[0]) {
				return true
			}
		}
	}
	return false
}

// rowChange is the insert, update or delete of a row.
type rowChange struct {
	table   string
	id      int
	row     string // as JSON
	deletes bool
	commits bool // it is the last of its transaction
}

// tablesAt returns a WITH clause that has the replicated tables as of the first n changes, and the others as of some offsets.
func (d *dataset) tablesAt(n int, positions []server.Position) string {
	var tables []string
	for name := range d.tables {
		var unread [tablePartitions]int64
		for _, p := range positions {
			if p.Topic == d.topic(name) {
				unread[p.Partition] = p.Next
			}
		}
		rows := map[int]string{}
		for i, c := range d.changes {
			if c.table != name {
				continue
			}
			partition := c.id % tablePartitions
			unread[partition]--
			switch isRead := d.tables[name] == replication && i < n || unread[partition] >= 0; {
			case isRead && c.deletes:
				delete(rows, c.id)
			case isRead:
				rows[c.id] = c.row
			}
		}
		tables = append(tables, fmt.Sprintf("%s AS (SELECT * FROM json_populate_recordset(NULL::%[1]s, '[%s]'))",
			name, strings.Join(slices.Collect(maps.Values(rows)), ",")))
	}
	return "WITH " + strings.Join(tables, ", ")
}
