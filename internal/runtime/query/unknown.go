package query

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/names"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/remedy"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/state"
)

// Outline returns the plan's outline, or nil if the pipeline is not in SQL.
func (a *Answers) Outline() *plan.Outline { return a.outline }

// Speller returns the Speller for the plan's language.
func (a *Answers) Speller() phrase.Speller { return a.plan.Speller() }

// IsInternal reports whether a state is the engine's, a sink's or an operator's, which listings leave out.
func IsInternal(roles plan.Roles, name string) bool {
	ofEngine := roles.Is(name, plan.RoleEngine) && name != compute.RejectedState
	return ofEngine || roles.Is(name, plan.RoleSink) || roles.IsOperator(name) || roles.IsCompanion(name)
}

// unknown returns the error for a name that no state has. have lists the states and streams that can be read.
func (a *Answers) unknown(snap *pebblestate.Snapshot, name string, have []state.Schema) error {
	var msg, remedy string
	if a.outline != nil {
		msg, remedy = a.unknownInSQL(name, len(have) > 0)
	} else {
		roles, err := rolesIn(pebblestate.StoreOf(snap), have...)
		if err != nil {
			return err
		}
		msg, remedy = a.unknownState(name, have, roles)
	}
	return batch.NewError(batch.Permanent, batch.CodeConfiguration, "query", errors.New(msg), remedy)
}

func (a *Answers) unknownInSQL(name string, hasRun bool) (msg, advice string) {
	o := a.outline
	switch r := o.Relation(name); {
	case r == nil:
	case r.Unreadable != "":
		return name + " " + r.Unreadable, r.Remedy
	case r.OnRead != "":
		return name + " has no stored rows to list or follow: it is " + r.OnRead, "read it with a SELECT, as with tridentd query --sql"
	case !r.Stored:
		return name + " is a plain view, which is not stored", "read it with a SELECT, as with tridentd query --sql"
	case !hasRun:
		return name + " has no rows yet: nothing has been committed", "run the pipeline on some input first"
	default:
		return r.Label() + " has not been computed yet", remedy.FillChanged.Spell(a.Speller())
	}
	hidesRejected := a.Hides(compute.RejectedState)
	if hidesRejected && name == compute.RejectedState {
		return name + " cannot be read, because it has rows of the tables beneath the imported views",
			"to inspect rejected rows, send them to dead letters"
	}
	var declared, readable []string
	for _, r := range o.Relations {
		declared = append(declared, r.Name)
		if r.Unreadable == "" {
			readable = append(readable, r.Name)
		}
	}
	msg = fmt.Sprintf("there is no table or view %q", name)
	if near, ok := names.Nearest(name, declared); ok {
		return msg, "did you mean " + near + "?"
	}
	slices.Sort(readable)
	if !hidesRejected {
		readable = append(readable, compute.RejectedState)
	}
	if len(readable) == 0 {
		return msg, "create a view in the database that matches connections.postgres.views"
	}
	return msg, "a query can read " + strings.Join(readable, ", ")
}

func (a *Answers) unknownState(name string, readable []state.Schema, roles plan.Roles) (msg, remedy string) {
	var have []string
	for _, s := range readable {
		have = append(have, s.Name)
	}
	slices.Sort(have)
	isOfSQL := func(s string) bool { return roles.IsOperator(s) || roles.Is(s, plan.RoleCopies) }
	if slices.ContainsFunc(have, isOfSQL) { // the store is read without its file
		have = slices.DeleteFunc(have, func(s string) bool { return IsInternal(roles, s) })
	}
	msg = fmt.Sprintf("no state %q; there is %s", name, strings.Join(have, ", "))
	if len(have) == len(a.Streams()) {
		msg = fmt.Sprintf("no state %q: nothing has been committed yet", name)
	}
	ofStream := func(s string) bool { return roles[s].Owner == name }
	if slices.ContainsFunc(have, ofStream) && a.plan.Streams == nil {
		return msg, "if it is an updating stream, read its current rows with tridentd query and the pipeline's file"
	}
	if near, ok := names.Nearest(name, have); ok {
		msg += fmt.Sprintf("; did you mean %s?", near)
	}
	return msg, ""
}
