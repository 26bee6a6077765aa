package pgsource

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/doctor"
	"github.com/tridentd/tridentd/internal/client/receiver"
	"github.com/tridentd/tridentd/internal/client/sqldb"
)

// Under follow_schema, no change of a table ends the run. What nothing reads may go (lost.go), wider types are adopted
// (adopt.go), and gaps heal. This file makes anything else a fault that suspends only that table.

// heals reports whether a table whose changes were missed is copied again without a person.
func (d Database) heals() bool { return d.Resync || d.Follow && !d.StopOnGap }

// hosts identifies the configured servers, in any order.
func (d Database) hosts() string {
	cfg, err := sqldb.ParsePostgres(d.URL, "")
	if err != nil { // no session can connect
		return ""
	}
	all := []string{fmt.Sprint(cfg.Host, ":", cfg.Port)}
	for _, other := range cfg.Fallbacks {
		all = append(all, fmt.Sprint(other.Host, ":", other.Port))
	}
	slices.Sort(all)
	return strings.Join(slices.Compact(all), ",")
}

// healsOn reports whether all tables are copied again from a server whose log does not continue ours. A clone has the
// system identifier of its original, and a wrong URL must not empty a sink.
func (d Database) healsOn(s *state, log serverLog) bool {
	same := !s.Restored && log.system == s.System && log.database == s.Database && d.hosts() == s.Hosts
	return d.Resync || d.heals() && same && log.timeline >= s.Timeline
}

// faultOf returns why a table cannot be read, or nil. refusal is why its adoptions have failed.
func (s *session) faultOf(t receiver.Table, now *relation, p *publication, refusal error) *receiver.Fault {
	if last, has := s.state.Faults[t.Source]; has && now != nil && now.Locked { // its cause may still exist
		return &last
	}
	if found := s.copyFaults[t.Source]; time.Now().Before(found.until) {
		return &found.Fault
	}
	needsCopy := s.state.Tables[t.Source] == nil
	if faults := s.state.checkTable(afterAdoption(t, now), now, p, s.control.version, needsCopy).faults; faults != nil {
		first := doctor.Of("table "+t.Source, faults[0])
		return &receiver.Fault{Cause: first.Text, Remedy: first.Remedy}
	}
	mayPublish := s.db.Publication == "" && now.Owned && (p == nil || p.Owned)
	statements := (&catalog{Publication: p, Tables: []*relation{now}}).toPublish(s.publicationName())
	if s.saved.Serving && !mayPublish && statements != nil {
		return &receiver.Fault{
			Cause:  "the publication " + s.publicationName() + " does not publish all changes of " + t.Name,
			Remedy: "have an administrator run: " + strings.Join(statements, "; ") + ";",
		}
	}
	columns := outgrown(t, now)
	if columns == nil || !needsCopy && typeLosses(t, now) == nil && len(now.Miscomputed) == 0 {
		return nil
	}
	cause := describeOutgrown(t, now, columns[0])
	if refusal == nil {
		return &receiver.Fault{Cause: cause + ", which the pipeline is adopting", Passing: true}
	}
	remedy := "declare the column as in the database and adapt what reads it, or undo the change"
	if now.Miscomputed[columns[0]] != "" {
		remedy = "have the database compute its values again if they are outdated; otherwise " + remedy
	}
	return &receiver.Fault{Cause: fmt.Sprintf("%s, which the pipeline cannot adopt: %v", cause, refusal), Remedy: remedy}
}

// checkCopyFits fails if a copy would have values that the running pipeline has to adopt a type for first.
func (s *session) checkCopyFits(t receiver.Table, now *relation) error {
	for _, column := range outgrown(t, now) {
		declared, is := t.Types[column], now.Types[column]
		holdsAll := declared.Holds(is.as(declared.Type)) && (is.NotNull || !declared.NotNull)
		has := func(o receiver.Table) bool {
			widenedInFile := holdsAll && o.Types[column].Type != declared.Type // the adoption follows the reload
			return o.Source == t.Source && slices.Contains(o.Columns, column) && !widenedInFile
		}
		if slices.ContainsFunc(s.originals, has) {
			return batch.NewError(batch.Transient, batch.CodeUnavailable, "copy", errors.New(describeOutgrown(t, now, column)),
				"if this persists, declare it as in the database")
		}
	}
	return nil
}

// suggestFollowing adds the setting to the remedy for the fault of a table that has been read before.
func suggestFollowing(fault error) error {
	e, ok := errors.AsType[*batch.Error](fault)
	if !ok {
		return fault
	}
	return batch.NewError(e.Kind, e.Code, e.Op, e.Err,
		e.Remedy+"; to keep running through such changes, set follow_schema to true for the connection")
}
