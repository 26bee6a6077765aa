package sqlsink

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/client/sqldb"
)

// setup lists everything that a database lacks for a sink, and the statements that supply it. The list is complete, so
// that a user can fix all problems at once.
type setup struct {
	cfg   *Config
	place string // of the database

	missing    bool     // there is no table
	problems   []string // why the table does not fit; empty if it does
	statements []string // the statements that make the table fit
	advice     []string // what the statements do not solve
	// manual is set if the sink must not run the statements, because they do more than add to the table, or do not suffice.
	manual bool
	// earlierOutput, if set, warns that the table is missing although the sink has written to one.
	earlierOutput string

	denials []string // the permissions that the user lacks
	grants  []string // grant those permissions, and create the sink's own tables if the user may not
	// locked is set if the user may not run the statements.
	locked bool
}

// automatic reports whether the settings tell the sink to run the statements.
func (p *setup) automatic() bool {
	return !p.manual && (p.cfg.Create || p.missing && p.cfg.Make != nil)
}

// blocked reports whether the table does not fit, and the sink cannot change that.
func (p *setup) blocked() bool { return len(p.problems) > 0 && (!p.automatic() || p.locked) }

// setUp creates or alters the table if the settings allow that. Otherwise it returns an error with the statements to
// run, including those that the pipeline's later sinks need.
func (s *Sink) setUp(ctx context.Context, epoch batch.Epoch) error {
	p, err := s.planSetup(ctx)
	if err != nil || len(p.problems) == 0 {
		return err
	}
	if p.blocked() {
		all := []*setup{p}
		for _, other := range s.later {
			// Ignore errors here. The other sink reports them when it is claimed.
			if p, err := other.planSetup(ctx); err == nil && p.blocked() {
				all = append(all, p)
			}
		}
		return setupError(all...)
	}
	if !s.cfg.noFile() { // an earlier run's open transaction would block the statements
		if err := s.endEarlierRuns(ctx, epoch); err != nil {
			return err
		}
	}
	done, err := s.runSetup(ctx)
	switch {
	case err != nil && p.missing:
		return s.raced("creating the table", err)
	case err != nil && s.refuses(err):
		return s.keyError(err)
	case err != nil:
		return s.failure("altering the table", err)
	case done == nil:
		return nil
	}
	s.cfg.Logger.Info("set up the table", "table", s.cfg.Table, "statements", script(done.statements))
	if done.earlierOutput != "" {
		s.cfg.Logger.Warn(done.earlierOutput, "table", s.cfg.Table)
	}
	return nil
}

// runSetup plans the setup again under a lock that all sinks of the schema share, and runs its statements. It returns
// nil if it ran none, because another process has changed the table meanwhile. The claim checks the table afterwards.
func (s *Sink) runSetup(ctx context.Context) (done *setup, err error) {
	err = s.in(ctx, func(tx *transaction) error {
		done, err = s.setUpIn(ctx, tx)
		return err
	})
	return done, err
}

func (s *Sink) setUpIn(ctx context.Context, tx *transaction) (*setup, error) {
	if err := s.dialect.Lock(ctx, tx, s.cfg.progressName()+" setup", s.cfg.Timeout*2/3); err != nil {
		return nil, err
	}
	if s.lockWait > 0 {
		if err := s.limitLockWaits(ctx, tx); err != nil {
			return nil, err
		}
	}
	fit, err := s.fitTable(ctx, tx)
	if err != nil {
		return nil, err
	}
	p, err := s.planSetupOf(ctx, tx, &fit)
	if err != nil || len(p.problems) == 0 || p.blocked() {
		return nil, err
	}
	for _, statement := range p.statements {
		if err := tx.exec(ctx, statement); err != nil {
			return nil, err
		}
	}
	return p, nil
}

// keyError returns the error for a key that cannot be added, because existing rows have null or duplicate keys.
func (s *Sink) keyError(err error) error {
	return configError("delete the rows whose key is null or repeated, and start again",
		"the rows of table %s do not allow the key %s: %w", s.cfg.Table, strings.Join(s.cfg.Key, ", "), err)
}

// usedTablePrefix returns the prefix of the sink's marker rows in the progress table. A row named by this prefix and a
// table's name records that the sink has used that table. If the table is missing later, it has been dropped.
func (c *Config) usedTablePrefix() string { return "table:" + c.Sink + ":" }

// usedTables returns the tables for which the sink has a marker row.
func (s *Sink) usedTables(ctx context.Context, q Queryer) (tables []string, _ error) {
	rows, err := sqldb.Texts(q.QueryContext(ctx,
		"SELECT sink FROM "+s.cfg.progressName()+" WHERE pipeline = "+s.db.Param(1), s.cfg.Pipeline))
	for _, row := range rows {
		if table, ok := strings.CutPrefix(row, s.cfg.usedTablePrefix()); ok {
			tables = append(tables, table)
		}
	}
	return tables, err
}

// noteUsedTable writes the marker row for the sink's table if Config.Create is set, or was in an earlier run. Other
// sinks add no markers, because applications read the progress table. The transaction must hold the sink's lock.
func (s *Sink) noteUsedTable(ctx context.Context, tx *transaction) error {
	if s.cfg.Make != nil {
		return nil
	}
	used, err := s.usedTables(ctx, tx)
	keepsNotes := s.cfg.Create || len(used) > 0
	if err != nil || !keepsNotes || slices.Contains(used, s.cfg.bareTable()) {
		return err
	}
	n := s.db.Param
	return tx.exec(ctx, "INSERT INTO "+s.cfg.progressName()+" (pipeline, sink, txid, epoch, chain) VALUES ("+
		n(1)+", "+n(2)+", 0, 0, "+n(3)+")", s.cfg.Pipeline, s.cfg.usedTablePrefix()+s.cfg.bareTable(), hex(0))
}

const insufficientPrivilege = "42501"

// withGrants adds the statements that grant all missing permissions to an error that reports one of them.
func (s *Sink) withGrants(ctx context.Context, err error) error {
	e, ok := errors.AsType[*batch.Error](err)
	reply, replied := errors.AsType[*sqldb.PostgresError](err)
	if !ok || !replied || reply.Code != insufficientPrivilege {
		return err
	}
	ctx, cancel := s.limit(ctx)
	defer cancel()
	p, planErr := s.planSetup(ctx)
	switch {
	case planErr != nil || len(p.grants) == 0:
		return err
	case p.blocked():
		return setupError(p)
	}
	remedied := *e
	remedied.Remedy = setupRemedy([]*setup{p})
	return &remedied
}

// setupError reports what the databases of one or more sinks lack. If the first lacks only permissions, the error is
// transient, so that the run continues once they are granted.
func setupError(all ...*setup) *batch.Error {
	var causes []string
	for _, p := range all {
		causes = slices.Concat(causes, p.problems, p.denials)
	}
	kind, code := batch.Permanent, batch.CodeConfiguration
	if first := all[0]; len(first.problems) == 0 || first.automatic() && first.locked {
		kind, code = batch.Transient, batch.CodeUnauthorized
	}
	return batch.NewError(kind, code, "sql sink", errors.New(strings.Join(causes, "; ")), setupRemedy(all))
}

// setupRemedy returns the remedy for the setups. It puts the statements last, so that they are easy to copy.
func setupRemedy(all []*setup) string {
	var steps, places []string
	statements := map[string][]string{}
	privileged := map[string]bool{}
	optionSuffices := true
	for _, p := range all {
		steps = append(steps, p.advice...)
		for _, statement := range slices.Concat(p.statements, p.grants) {
			if statements[p.place] == nil {
				places = append(places, p.place)
			}
			if !slices.Contains(statements[p.place], statement) {
				statements[p.place] = append(statements[p.place], statement)
			}
		}
		privileged[p.place] = privileged[p.place] || p.locked || len(p.grants) > 0
		optionSuffices = optionSuffices && !p.manual && !p.cfg.Create && !privileged[p.place]
	}
	for _, place := range places {
		who := ""
		if privileged[place] {
			who = " as an administrator"
		}
		steps = append(steps, "run in "+place+who+": "+script(statements[place]))
	}
	remedy := strings.Join(steps, " and ")
	switch {
	case !optionSuffices:
		return remedy
	case all[0].cfg.fromGo:
		return "call CreateTable to have this done at the start, or " + remedy
	}
	return "set the option create_table to true to have this done at the start, or " + remedy
}

func script(statements []string) string { return strings.Join(statements, "; ") + ";" }
