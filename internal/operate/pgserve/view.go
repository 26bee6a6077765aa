package pgserve

import (
	"cmp"
	"context"
	"strconv"
	"time"
	"weak"

	"github.com/tridentd/tridentd/internal/base/delay"
	"github.com/tridentd/tridentd/internal/base/pgerror"
	"github.com/tridentd/tridentd/internal/base/pgport"
	"github.com/tridentd/tridentd/internal/operate/adhoc"
	"github.com/tridentd/tridentd/internal/operate/pgcatalog"
	"github.com/tridentd/tridentd/pebblestate"
)

// view is a snapshot of the pipeline at one txid, with the engine and the catalog to query it. It is unrelated to a
// view in SQL. A transaction shares it with its portals.
type view struct {
	snap    *pebblestate.Snapshot
	engine  *adhoc.Engine
	catalog *pgcatalog.Catalog
	// freshness is set if statements read its rows.
	freshness freshness
	owner     *session
	users     int
}

func (v *view) retain() *view {
	v.users++
	return v
}

// release drops one reference to v, and closes the snapshot with the last. v may be nil.
func (v *view) release() {
	if v == nil {
		return
	}
	v.users--
	if v.users == 0 {
		v.snap.Close() //nolint:errcheck // it only reads
		v.owner.snapshots--
	}
}

// peek returns a view for binding names. The caller releases it.
func (s *session) peek() (*view, error) {
	if s.tx.view != nil {
		return s.tx.view.retain(), nil
	}
	v, err := s.server.latest()
	if err != nil {
		return nil, err
	}
	v.owner = s
	s.snapshots++
	return v.retain(), nil
}

var errLostSnapshot = failure(pgerror.SerializationFailure,
	"the snapshot has been released, because the store was closed").
	withHint("run the transaction again")

// look returns the view whose rows a statement reads. The caller releases it. c is nil if it reads no rows.
func (s *session) look(ctx context.Context, c *command) (*view, error) {
	if s.tx.lost {
		return nil, errLostSnapshot
	}
	v, err := s.awaitedView(ctx, c)
	if err != nil {
		return nil, err
	}
	if s.tx.view == nil && s.tx.readsOneTxid() {
		s.tx.view = v.retain()
	}
	s.tx.hasRead, s.txid = true, v.snap.Txid()
	return v, nil
}

// awaitedView returns the view of the transaction, or else a new one that meets tridentd.read_after.
func (s *session) awaitedView(ctx context.Context, c *command) (*view, error) {
	if s.tx.view != nil {
		return s.tx.view.retain(), nil
	}
	if err := s.awaitWrites(ctx, c); err != nil {
		return nil, err
	}
	known := s.freshness(ctx)
	v, err := s.peek()
	if err != nil {
		return nil, err
	}
	v.freshness = known
	if err := s.recheck(ctx, c, v); err != nil {
		v.release()
		return nil, err
	}
	return v, nil
}

// moveToLatest moves a view that nothing has read yet to the last commit.
func (s *session) moveToLatest(ctx context.Context, v *view) error {
	known := s.freshness(ctx)
	next, err := s.server.latest()
	if err != nil {
		return err
	}
	v.snap.Close() //nolint:errcheck // it only reads
	next.owner, next.users = v.owner, v.users
	next.freshness = known
	*v = *next
	s.txid = v.snap.Txid()
	return nil
}

// awaitWrites applies tridentd.read_after.
func (s *session) awaitWrites(ctx context.Context, c *command) (err error) {
	after := s.settings.readAfter
	if after == (readAfter{}) {
		return nil
	}
	ctx, cancel := s.limitReadAfter(ctx)
	defer cancel()
	if err := s.awaitViews(ctx, c); err != nil {
		return err
	}
	if after.now {
		err = s.server.pipeline.AwaitSources(ctx)
	} else {
		err = s.server.pipeline.WaitFor(ctx, after.txid)
	}
	if err != nil && ctx.Err() != nil {
		return context.Cause(ctx)
	}
	return err
}

// limitReadAfter limits a wait for tridentd.read_after, unless the statement has a timeout.
func (s *session) limitReadAfter(ctx context.Context) (context.Context, context.CancelFunc) {
	if s.settings.statementTimeout != 0 {
		return ctx, func() {}
	}
	limit := s.server.limits.readAfter
	late := failure(pgerror.QueryCanceled, "the pipeline has not reached tridentd.read_after within %s", limit).
		withHint("see whether it is paused or lags; set statement_timeout to wait longer")
	return context.WithTimeoutCause(ctx, limit, late)
}

// loseSnapshots makes the session release its snapshots, because the store closes. It may be called from any goroutine.
func (s *session) loseSnapshots() {
	s.interrupt(errStoreClosed)
	stuck := time.AfterFunc(lastWrite, s.disconnect)
	s.mu.Lock()
	defer s.mu.Unlock()
	stuck.Stop()
	s.releaseSnapshots()
}

func (s *session) releaseSnapshots() {
	for _, p := range s.portals {
		if p.rows != nil {
			s.stop(p)
			p.failed = errLostSnapshot
		}
	}
	if s.tx.view != nil {
		s.tx.view.release()
		s.tx.view, s.tx.lost = nil, true
	}
}

// binding is the environment of a session's queries, with what it was made from. A session refers to it weakly:
// otherwise each idle connection would keep the whole version of the pipeline that it has read last.
type binding struct {
	env     *adhoc.Env
	catalog *pgcatalog.Catalog
	options pgcatalog.Options
}

// environment returns what the session adds to the binding of a query.
func (s *session) environment(v *view) *adhoc.Env {
	o := pgcatalog.Options{Path: s.settings.path, Locale: s.settings.locale, ISOIntervals: s.settings.isoIntervals}
	o.Locale.Collation = v.catalog.Source.Locale.Collation // a reload can change it
	o.Locale.LibcCase = v.catalog.Source.Locale.LibcCase
	b := s.binding.Value()
	if b == nil || b.catalog != v.catalog || !b.options.Equal(o) {
		b = &binding{v.catalog.Env(s.activity.Client, o, catalogSession{s}), v.catalog, o}
		s.binding = weak.Make(b)
	}
	return b.env
}

// collation returns the value of lc_collate.
func (s *session) collation() (string, error) {
	v, err := s.peek()
	if err != nil {
		return "", err
	}
	defer v.release()
	return cmp.Or(v.catalog.Source.Locale.Collation, "C"), nil
}

// catalogSession implements pgcatalog.Session. Its methods are called while a query of the session runs.
type catalogSession struct{ s *session }

// Setting implements pgcatalog.Session.
func (c catalogSession) Setting(name string) (string, error) { return c.s.show(name) }

// Settings implements pgcatalog.Session.
func (c catalogSession) Settings() (all [][2]string) {
	for _, name := range parameterNames() {
		value, _ := c.s.show(name) // it exists
		all = append(all, [2]string{name, value})
	}
	return all
}

// SetConfig implements pgcatalog.Session. If the query fails, the rollback of its transaction undoes the change.
func (c catalogSession) SetConfig(name string, value *string, local bool) (_ string, err error) {
	if value == nil {
		err = c.s.reset(assignment{name: name, local: local})
	} else {
		err = c.s.assign(assignment{name: name, value: *value, local: local})
	}
	if err != nil {
		return "", err
	}
	return c.s.show(name)
}

// StatementTime implements pgcatalog.Session.
func (c catalogSession) StatementTime() time.Time { return time.UnixMicro(c.s.received.Load()) }

// Sessions implements pgcatalog.Session.
func (c catalogSession) Sessions() []pgport.Session { return c.s.server.listSessions() }

// Sleep implements pgcatalog.Session.
func (c catalogSession) Sleep(d time.Duration) error {
	a := &c.s.activity
	a.mu.Lock()
	ctx := a.ctx
	a.mu.Unlock()
	if ctx == nil {
		ctx = c.s.ctx
	}
	return delay.Sleep(ctx, d)
}

// show returns the value of a setting.
func (s *session) show(name string) (string, error) {
	switch canonicalName(name) {
	case "transaction_isolation":
		return s.tx.isolation, nil
	case "session_authorization":
		return s.activity.User, nil
	case "server_version":
		return serverVersion + " (tridentd " + s.server.cfg.Version + ")", nil
	case inHotStandby:
		return onOff(s.server.pipeline.IsStandby()), nil
	case "ssl":
		return onOff(s.certificate != nil), nil
	case "lc_collate":
		return s.collation()
	case "max_connections":
		return strconv.Itoa(s.server.limits.sessions), nil
	case "tridentd.txid":
		return strconv.FormatUint(uint64(s.txid), 10), nil
	}
	return s.settings.get(name)
}
