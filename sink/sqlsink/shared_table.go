package sqlsink

import (
	"cmp"
	"context"
	"path/filepath"
	"slices"
	"strings"
)

// Sinks that delete rows in one table must write in one transaction. Their settings do not show which sinks those are,
// because many URLs and paths lead to one database. So each sink looks for them at its first claim.

// reached identifies the database and the session that a sink's connection leads to. It is empty if they are unknown.
type reached struct {
	database string
	session  string // the user and the settings
}

// reachedQuery identifies a server by its start time, because clones of a server share its system identifier.
const reachedQuery = `SELECT concat_ws('/', extract(epoch FROM pg_postmaster_start_time()), current_database()),
	concat_ws('/', session_user, current_user, (SELECT ssl FROM pg_stat_ssl WHERE pid = pg_backend_pid()),
		(SELECT json_object_agg(name, setting ORDER BY name) FROM pg_settings
		WHERE source IN ('client', 'session') AND name <> 'application_name'))`

// identifyDatabase sets s.reached. It does nothing if all SQL sinks of the pipeline have the same connection settings.
func (s *Sink) identifyDatabase(ctx context.Context) error {
	elsewhere := func(o *Sink) bool { return o.connection != s.connection }
	if s.met || s.cfg.Dialect != nil || !slices.ContainsFunc(slices.Concat(s.earlier, s.later), elsewhere) {
		return nil
	}
	return s.readReached(ctx)
}

func (s *Sink) readReached(ctx context.Context) error {
	if s.cfg.URL != "" {
		return s.db.QueryRowContext(ctx, reachedQuery).Scan(&s.reached.database, &s.reached.session)
	}
	path, err := filepath.Abs(s.cfg.Path)
	if err == nil {
		s.reached.database, err = filepath.EvalSymlinks(path)
	}
	return err
}

// Locate implements sinkport.Locator.
func (s abilities) Locate(ctx context.Context) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	err := s.locate(ctx)
	s.unlocated = err != nil
	return s.failure("identifying the table", err)
}

// locate identifies the sink's database, its table and the tables that this refers to. It does not lock the table.
func (s *Sink) locate(ctx context.Context) (err error) {
	if s.cfg.noFile() {
		return nil
	}
	ctx, cancel := s.limit(ctx)
	defer cancel()
	found := shape{identity: strings.ToLower(s.cfg.bareTable())}
	switch d := s.dialect.(type) {
	case cataloged:
		err = d.constraints(ctx, s.db, &s.cfg, &found)
	case sqlite:
		found.parents, err = d.parents(ctx, s.db, &s.cfg)
	}
	if err != nil {
		return err
	}
	s.shape.identity = found.identity
	s.shape.parents = found.parents
	s.identity.Store(&found.identity)
	if s.cfg.Dialect != nil {
		return nil
	}
	return s.readReached(ctx)
}

// hasDatabaseOf reports whether two claimed sinks write to one database. For other dialects, it assumes so.
func (s *Sink) hasDatabaseOf(o *Sink) bool {
	return s.connection == o.connection || s.reached.database != "" && s.reached.database == o.reached.database
}

// sharesRowsWith reports whether one of two sinks of a database is known to delete rows that the other can have.
func (s *Sink) sharesRowsWith(o *Sink) bool {
	return s.hasRowsOf(o) && (s.cfg.deletes() || o.cfg.deletes()) && s.cfg.Dialect == nil
}

// meetEarlier makes the sink share a transaction with the earlier sinks that write the same rows. It fails if one that
// upserts could delete a row of the other unnoticed. It warns of deletions that the user's own condition selects, and of
// those at which the run would stop.
func (s *Sink) meetEarlier() error {
	if s.met {
		return nil
	}
	for _, other := range s.earlier {
		id := other.identity.Load()
		if id == nil || *id != s.shape.identity || !s.hasDatabaseOf(other) {
			continue
		}
		if s.sharesRowsWith(other) {
			s.join(other)
		}
		if s.cfg.IgnoreOtherSinks || other.cfg.IgnoreOtherSinks {
			continue
		}
		if err := cmp.Or(s.checkBothMirror(other), s.checkKeysMatch(other)); err != nil {
			return err
		}
		deletesColumns := (s.cfg.deletes() || other.cfg.deletes()) && !sameNames(s.cfg.Columns, other.cfg.Columns)
		if remedy := s.remedyForSharing(other); remedy != "" && (deletesColumns || s.cfg.Upsert || other.cfg.Upsert) {
			s.cfg.Logger.Warn("two sinks write one table, and cannot keep a row that one deletes and the other still has",
				"table", s.cfg.Table, "sinks", other.cfg.Sink+" and "+s.cfg.Sink,
				"remedy", "unless they always have the same keys, or never share one, "+remedy)
		}
	}
	s.met = true
	return nil
}

// join lets two sinks share a transaction, together with the others of their connections, if their sessions are alike.
func (s *Sink) join(other *Sink) {
	// The master of a cluster delivers to both: see deliver.Targets.SlotsShareRows.
	s.cfg.Divided = false
	other.cfg.Divided = false
	if s.reached != other.reached {
		return
	}
	for _, peer := range slices.Concat(s.earlier, s.later) {
		if peer.connection == s.connection {
			peer.connection = other.connection
		}
	}
	s.connection = other.connection
}

// mirrorsRowsOf reports whether two sinks upsert to one table by the same key, and delete only what their streams delete.
func (s *Sink) mirrorsRowsOf(other *Sink) bool {
	mirrors := func(c *Config) bool { return c.Upsert && !c.Deletes && c.Dialect == nil }
	return mirrors(&s.cfg) && mirrors(&other.cfg) && s.hasRowsOf(other)
}

// remedyForSharing says how to change two sinks of one table so that a row stays until both have deleted it. It returns
// "" if that is already the case.
func (s *Sink) remedyForSharing(other *Sink) string {
	if !s.mirrorsRowsOf(other) {
		return "join them in one sink"
	}
	if s.address() != other.address() {
		return "give them the same url"
	}
	return ""
}

// sharedTableCause takes two sinks, their table and a reason.
const sharedTableCause = "sinks %s and %s write table %s, and one could delete a row that the other still has, because %s"

// ignoringOthers says how to accept sharedTableCause.
func (s *Sink) ignoringOthers() string {
	return s.cfg.enabling("ignore_other_sinks", "IgnoreOtherSinks") + " on one of them"
}

// checkBothMirror fails if one of two sinks of a table upserts, and the runtime cannot look its deletions up in the rows of
// the other.
func (s *Sink) checkBothMirror(other *Sink) error {
	isPartition := func(t *shape) bool { return t.relation != t.identity }
	areApart := isPartition(&s.shape) && isPartition(&other.shape) && s.shape.relation != other.shape.relation
	if areApart || s.mirrorsRowsOf(other) || !s.cfg.Upsert && !other.cfg.Upsert {
		return nil
	}
	reason := "they do not both upsert by the same key"
	switch {
	case s.cfg.Dialect != nil:
		reason = "sinks of that dialect cannot share rows"
	case s.cfg.Deletes || other.cfg.Deletes:
		reason = "one deletes by a condition"
	}
	return configError("join them in one sink; or, if they never share a row, "+s.ignoringOthers(),
		sharedTableCause, other.cfg.Sink, s.cfg.Sink, s.cfg.Table, reason)
}

// checkKeysMatch fails if two sinks share rows, and the table can take keys of theirs for equal that the runtime takes for
// different. A deletion by one would then remove a row that the other still has.
func (s *Sink) checkKeysMatch(other *Sink) error {
	if !s.mirrorsRowsOf(other) {
		return nil
	}
	ignore := s.ignoringOthers()
	for _, i := range s.shape.key {
		name := s.cfg.Columns[i]
		if s.shape.columns[i].Folds {
			return configError("if both spell each "+name+" alike, or they never share a key, "+ignore+"; otherwise join them in one sink",
				sharedTableCause, other.cfg.Sink, s.cfg.Sink, s.cfg.Table, "column "+name+" takes different spellings for equal")
		}
		if !s.matchesValues(s.shape.columns[i], s.cfg.Types[name], other.cfg.Types[name]) {
			return configError("give "+name+" the same type in both; or, if they never share a key, "+ignore,
				sharedTableCause, other.cfg.Sink, s.cfg.Sink, s.cfg.Table, "they have different types for "+name)
		}
	}
	return nil
}

// matchesValues reports whether the runtime can match values of type a with the values of type b that column c stores
// as the same value.
func (s *Sink) matchesValues(c Column, a, b FieldType) bool {
	among := func(kinds ...string) bool { return slices.Contains(kinds, a.Kind) && slices.Contains(kinds, b.Kind) }
	if s.storesText(c) {
		return a.Kind == b.Kind || among("int", "string")
	}
	return a == b || among("int", "decimal", "float") && s.storesNumbers(c)
}
