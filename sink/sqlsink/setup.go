package sqlsink

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/client/sqldb"
)

// setup is all that a database lacks for a sink, with the statements that supply it. A user who runs them needs no
// second attempt.
type setup struct {
	cfg   *Config
	place string // of the database

	missing    bool     // there is no table
	problems   []string // why the table does not fit; empty if it does
	statements []string // make it fit
	advice     []string // what the statements do not solve
	// manual is set if the sink must not run the statements, because they do more than add to the table, or do not suffice.
	manual bool
	// earlierOutput, if set, warns that the table is missing although the sink has written to one.
	earlierOutput string

	denials []string // the permissions that the user lacks
	grants  []string // give them, and create the sink's own tables if the user may not
	// locked is set if the user may not run the statements.
	locked bool
}

// automatic reports whether the settings tell the sink to run the statements.
func (p *setup) automatic() bool {
	return !p.manual && (p.cfg.Create || p.missing && p.cfg.Make != nil)
}

// blocked reports whether the table does not fit, and the sink cannot change that.
func (p *setup) blocked() bool { return len(p.problems) > 0 && (!p.automatic() || p.locked) }

// setUp makes the table fit if the settings allow that. Otherwise its error says how, also for the pipeline's later
// sinks.
func (s *Sink) setUp(ctx context.Context) error {
	p, err := s.planSetup(ctx)
	if err != nil || len(p.problems) == 0 {
		return err
	}
	if p.blocked() {
		all := []*setup{p}
		for _, other := range s.later {
			// A sink whose database does not answer reports that in its own turn.
			if p, err := other.planSetup(ctx); err == nil && p.blocked() {
				all = append(all, p)
			}
		}
		return setupError(all...)
	}
	err = s.in(ctx, func(tx *transaction) error {
		for _, statement := range p.statements {
			if err := tx.exec(ctx, statement); err != nil {
				return err
			}
		}
		return nil
	})
	switch {
	case err == nil:
		s.cfg.Logger.Info("set up the table", "table", s.cfg.Table, "statements", script(p.statements))
		if p.earlierOutput != "" {
			s.cfg.Logger.Warn(p.earlierOutput, "table", s.cfg.Table)
		}
		return nil
	case p.missing:
		return s.raced("creating the table", err)
	case s.refuses(err):
		return configError("delete the rows whose key is null or repeated, and start again",
			"the rows of table %s do not allow the key %s: %w", s.cfg.Table, strings.Join(s.cfg.Key, ", "), err)
	}
	return s.failure("altering the table", err)
}

// usedTableRow names the row of the progress table which says that the sink has used its table. If that table is then
// missing, it has been dropped. Without the row, the sink may have been pointed at a new one.
func (c *Config) usedTableRow() string { return "table:" + c.Sink + ":" + c.bareTable() }

func (s *Sink) hasUsedTable(ctx context.Context, q Queryer) (bool, error) {
	var rows int
	n := s.db.Param
	err := q.QueryRowContext(ctx, "SELECT count(*) FROM "+s.cfg.progressName()+" WHERE pipeline = "+n(1)+" AND sink = "+n(2),
		s.cfg.Pipeline, s.cfg.usedTableRow()).Scan(&rows)
	return rows > 0, err
}

// noteUsedTable writes that row for a sink that would create its table again. The transaction holds the sink's lock.
func (s *Sink) noteUsedTable(ctx context.Context, tx *transaction) error {
	if !s.cfg.Create || s.cfg.Make != nil {
		return nil
	}
	if noted, err := s.hasUsedTable(ctx, tx); err != nil || noted {
		return err
	}
	n := s.db.Param
	return tx.exec(ctx, "INSERT INTO "+s.cfg.progressName()+" (pipeline, sink, txid, epoch, chain) VALUES ("+
		n(1)+", "+n(2)+", 0, 0, "+n(3)+")", s.cfg.Pipeline, s.cfg.usedTableRow(), hex(0))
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

// setupRemedy ends with the statements for each database, so that they are easy to copy.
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
