package backend

import (
	"path/filepath"
	"sync"
	"sync/atomic"
	"weak"

	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/operate/datadir"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/query"
	"github.com/tridentd/tridentd/internal/server"
	"github.com/tridentd/tridentd/pebblestate"
)

// version is what the backend derives from one plan of the run. A reload gives the run another plan.
type version struct {
	replays *datadir.Target // the pipeline, with less memory
	answers *query.Answers
	queries *datadir.Queries
	sql     query.SQL
	catalog *server.Catalog
}

// versions holds the two latest versions, because readers use both while a reload takes effect.
type versions struct {
	creating sync.Mutex
	latest   atomic.Pointer[version]
	previous weak.Pointer[version] // guarded by creating; it must not keep a replaced plan in memory
}

// isOf reports whether v is the version of some answers. It is false for nil.
func (v *version) isOf(a *query.Answers) bool { return v != nil && v.answers == a }

// current returns the version that the store has or, while that is closed, the run's own. It is for work that reads no
// snapshot.
func (b *Backend) current() *version {
	v, snap, err := b.read()
	if err != nil {
		return b.versionOf(b.run.ReadGate().Own())
	}
	snap.Close() //nolint:errcheck // nothing was written
	return v
}

// target returns the pipeline that the process runs, or would run as the leader.
func (b *Backend) target() *datadir.Target { return b.targetOf(b.run.Plan()) }

// read returns a snapshot as of the last commit, and the version that its states belong to. The caller closes the snapshot.
func (b *Backend) read() (*version, *pebblestate.Snapshot, error) {
	a, snap, err := b.run.Read()
	if err != nil {
		return nil, nil, err
	}
	return b.versionOf(a), snap, nil
}

// readRows is read for a user who reads results.
func (b *Backend) readRows() (*version, *pebblestate.Snapshot, error) {
	b.run.NoteRead()
	return b.read()
}

// A replay in the process of a run may use 1/replayShare of the run's memory limit.
const replayShare = 8

func (b *Backend) versionOf(a *query.Answers) *version {
	vs, h := &b.versions, b.h
	if v := vs.latest.Load(); v.isOf(a) {
		return v
	}
	vs.creating.Lock()
	defer vs.creating.Unlock()
	latest := vs.latest.Load()
	for _, v := range []*version{latest, vs.previous.Value()} {
		if v.isOf(a) {
			return v
		}
	}
	small := *a.Plan()
	small.Memory = max(h.MemoryLimit()/replayShare, engine.MinMemoryLimit)
	replays := b.targetOf(&small)
	replays.MemoryLimit = small.Memory
	v := &version{replays: replays, answers: a, queries: datadir.NewQueries(a.Plan()), catalog: catalogOf(a.Outline())}
	if latest != nil {
		v.sql = latest.sql.WithAnswers(v.answers) // the limits of queries are those of the process
	} else {
		v.sql = b.newSQL(v.answers)
	}
	vs.previous = weak.Make(latest)
	vs.latest.Store(v)
	return v
}

func (b *Backend) targetOf(p *plan.Plan) *datadir.Target {
	return &datadir.Target{Plan: p, Root: filepath.Dir(b.h.Dir()), Dir: b.h.Dir(), Live: ownStore{b.h}}
}

// advice returns the advice about the current version's queries.
func (b *Backend) advice() []string {
	latest := b.versions.latest.Load()
	if latest == nil || latest.sql.Advice() == nil { // the usual status needs no snapshot
		return nil
	}
	return b.current().sql.Advice()
}
