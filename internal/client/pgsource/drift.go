package pgsource

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"maps"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/client/receiver"
	"github.com/tridentd/tridentd/internal/client/sqldb"
)

// A view or a function of the file drifts when its namesake in the database changes or goes, and it does not. The state
// pairs each definition of the file with the one that the database had when it first ran. So a change is also found if
// it happens while the pipeline is stopped.

var _ receiver.DriftReporter = Database{}

// pairing relates a definition of the file to those of the database. Each field is a digest.
type pairing struct {
	File   string `json:"file"`
	Agreed string `json:"agreed,omitempty"` // the database's that File stands for; empty if there has been none
	Latest string `json:"latest,omitempty"` // the database's at the last check; empty if there was none
}

// namesakeState is what the state has for one view or function.
type namesakeState struct {
	pairing
	// Before is the pairing of the file's previous definition, which applies again if the edit is rolled back.
	Before pairing `json:"before,omitzero"`
}

// next returns the state after the database has shown a definition, which is empty if it has none.
func (s namesakeState) next(n receiver.Namesake, definition string) namesakeState {
	switch n.Digest {
	case s.File:
	case s.Before.File:
		s.pairing, s.Before = s.Before, s.pairing
	default:
		s = namesakeState{pairing: pairing{File: n.Digest}, Before: s.pairing}
	}
	if definition == "" {
		s.Latest = ""
		return s
	}
	sum := sha256.Sum256([]byte(definition))
	digest := hex.EncodeToString(sum[:16])
	// A new text may mean what the file says: the file was edited first, or a newer server prints it differently.
	isNew := digest != s.Latest && digest != s.Agreed
	if s.Agreed == "" || isNew && n.Matches(definition) {
		s.Agreed = digest
	}
	s.Latest = digest
	return s
}

// namesakeStates has those that the database has or has had, by label.
type namesakeStates map[string]namesakeState

// next returns the states after the database has shown some definitions, which are by label too.
func (all namesakeStates) next(namesakes []receiver.Namesake, definitions map[string]string) namesakeStates {
	next := namesakeStates{}
	for _, n := range namesakes {
		s := all[n.Label()]
		if definition, shown := definitions[n.Label()]; shown {
			s = s.next(n, definition)
		}
		if s.Agreed != "" || s.Before.Agreed != "" {
			next[n.Label()] = s
		}
	}
	return next
}

func (all namesakeStates) drifts(namesakes []receiver.Namesake) (drifts []receiver.Drift) {
	for _, n := range namesakes {
		if s := all[n.Label()]; s.File == n.Digest && s.Latest != s.Agreed {
			drifts = append(drifts, receiver.Drift{Namesake: n, Dropped: s.Latest == ""})
		}
	}
	return drifts
}

// Drifts implements receiver.DriftReporter.
func (Database) Drifts(saved []byte, namesakes []receiver.Namesake) ([]receiver.Drift, error) {
	s, err := stateOf(receiver.Saved{State: saved})
	return s.Namesakes.drifts(namesakes), err
}

func namesakesOf(tables []receiver.Table) []receiver.Namesake {
	if len(tables) == 0 {
		return nil
	}
	return tables[0].Namesakes
}

// readNamesakes returns the database's definitions by label, and an empty one where it has none. It leaves out those
// whose stamps are in seen, and warns of those that the server refuses to show. It adds the stamps of the others to seen.
func readNamesakes(
	ctx context.Context, c *conn, namesakes []receiver.Namesake, seen map[string]string,
) (definitions map[string]string, unread []warning, _ error) {
	definitions = map[string]string{}
	if len(namesakes) == 0 {
		return definitions, nil, nil
	}
	ctx, cancel := context.WithTimeout(ctx, maxSilence)
	defer cancel()
	stamps, err := readNamedStamps(ctx, c, namesakes)
	if sqlState(err) == insufficientPrivilege { // a server can hide its functions, which no table needs
		return definitions, []warning{notChecked("the views and functions", err)}, nil
	}
	if err != nil {
		return nil, nil, err
	}
	for _, n := range namesakes {
		stamp := stamps.views[n.Name]
		if n.Function {
			stamp = stamps.functions[n.Name]
		}
		if last, known := seen[n.Label()]; known && last == stamp {
			continue
		}
		var definition string
		if stamp != "" {
			definition, err = readNamesake(ctx, c, n)
			if sqlState(err) != "" && !c.IsClosed() { // the next check tries again
				unread = append(unread, notChecked(n.Label(), err))
				continue
			}
			if err != nil {
				return nil, nil, err
			}
		}
		definitions[n.Label()] = definition
		seen[n.Label()] = stamp
	}
	return definitions, unread, nil
}

// notChecked describes the server's refusal to show a definition.
func notChecked(subject string, err error) warning {
	remedy := "a running pipeline tries again at each check; if this persists, look for a long migration"
	if sqlState(err) == insufficientPrivilege {
		remedy = "grant this user what the message names, or add WITH (ignore_drift = true) to the views " +
			"that cannot be checked"
	}
	if refusal, ok := errors.AsType[*pgconn.PgError](err); ok {
		err = refusal
	}
	return warning{text: fmt.Sprintf("%s could not be checked for drift: %v", subject, err), remedy: phrase.Plain(remedy)}
}

// overloadsQuery takes the schema and the name of some functions.
const overloadsQuery = `SELECT string_agg(pg_get_functiondef(p.oid), ';' ORDER BY p.oid::regprocedure::text)
FROM pg_proc p JOIN pg_namespace n ON n.oid = p.pronamespace WHERE p.prokind = 'f' AND n.nspname = %s AND p.proname = %s`

// readNamesake returns the query of a view, or the statements that create the overloads of a function.
func readNamesake(ctx context.Context, c *conn, n receiver.Namesake) (string, error) {
	query := "SELECT rtrim(pg_get_viewdef(" + oidOf(n.Name) + "), ';')"
	if n.Function {
		query = fmt.Sprintf(overloadsQuery, sqldb.Literal(n.Name.Schema), sqldb.Literal(n.Name.Name))
	}
	row, err := c.values(ctx, "read the "+n.Label(), brieflyLocking+query, 1)
	if err != nil {
		return "", err
	}
	return row[0], nil
}

// checkDrift updates and saves state.Namesakes. One goroutine at a time calls it, without holding s.mu.
func (s *session) checkDrift(ctx context.Context) error {
	if s.forked {
		return nil
	}
	if s.namesakeStamps == nil {
		s.namesakeStamps = map[string]string{}
	}
	namesakes := namesakesOf(s.tables)
	s.mu.Lock()
	before := s.state.Namesakes
	definitions, unread, err := readNamesakes(ctx, s.control, namesakes, s.namesakeStamps)
	s.mu.Unlock()
	if err != nil {
		return err
	}
	after := before.next(namesakes, definitions) // it may bind the file, for which no read should wait
	s.mu.Lock()
	defer s.mu.Unlock()
	s.warnOnce(unread)
	for _, d := range after.drifts(namesakes) {
		s.warnOnce([]warning{{text: d.Cause(), remedy: phrase.Plain(receiver.RemedyDrift)}})
	}
	if maps.Equal(before, after) {
		return nil
	}
	s.state.Namesakes = after
	return s.save(ctx)
}

// checkDrift reports what the next run would find. A process that runs has that in its status.
func (x *examination) checkDrift(ctx context.Context) error {
	namesakes := namesakesOf(x.tables)
	definitions, unread, err := readNamesakes(ctx, x.control, namesakes, map[string]string{})
	for _, w := range unread {
		x.warn(batch.CodeConfiguration, w.remedy.Spell(x.speller), "%s", w.text)
	}
	for _, d := range x.state.Namesakes.next(namesakes, definitions).drifts(namesakes) {
		x.warn(batch.CodeConfiguration, receiver.RemedyDrift, "%s", d.Cause())
	}
	return err
}
