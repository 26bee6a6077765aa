package plan

import (
	"maps"
	"slices"

	"github.com/tridentd/tridentd/state"
)

// Role says what a state is for. A name does not show that: app.log can be the log of the table app, or a view in the
// schema app. Stores have these numbers, so they must not change.
type Role uint8

// The roles of the states that are not companions.
const (
	RoleNamed     Role = iota // the user has named it: a table or a view in SQL, a state in YAML or Go
	RoleEngine                // the engine's own, such as _rejected
	RoleOperator              // an operator inside a query in SQL
	RoleViewIndex             // an index of a view in SQL
	RoleSink                  // the rows that a sink has received
	RoleJoin                  // a join in a stream in YAML or Go
	RoleStep                  // any other step in the middle of a stream
)

// The roles of companions: the states that are valid only together with another state, their owner.
// Their numbers leave room for further roles of the first kind.
const (
	RoleOpen     Role = iota + 32 // open windows
	RoleTTL                       // expiry times
	RoleGroups                    // the accumulators of an aggregate that retracts
	RoleHistory                   // earlier versions of a table's rows
	RoleIndex                     // the ordered rows of an operator's keys
	RoleInputs                    // the rows received from updating streams
	RoleCopies                    // how often the rows of a view, or of a table without a key, occur
	RoleSeen                      // the values that count_distinct has counted
	RoleFailures                  // the rows on which the steps before an operator fail
	RoleLoad                      // the columns with which a table has been copied from its database

	// A table that follows change events has these.
	RolePositions // the position of each key in the database's log
	RoleLog       // the progress of each partition
	RoleMoves     // key changes of which only one event has arrived
	RoleMirror    // the database's rows, if the table has a history or removes some

	RoleTimers // the timers of an updater

	RoleSlides // the open sliding windows of a state that hides them
	RoleSpans  // the sliding windows in which count_distinct has counted each value

	RoleAlarm // wakes the keys of an updater for their timers in batch time, if it also follows the watermark

	RoleEarly // the early results of windows that are held back
)

// suffixes holds what follows the owner's name in the name of each companion. Stores have these names.
var suffixes = map[Role]string{
	RoleOpen: ".open", RoleTTL: ".ttl", RoleGroups: ".groups", RoleHistory: ".history", RoleIndex: ".index",
	RoleInputs: ".inputs", RoleCopies: ".copies", RoleSeen: ".seen", RoleFailures: ".failing.rows", RoleLoad: ".load",
	RolePositions: ".positions", RoleLog: ".log", RoleMoves: ".moves", RoleMirror: ".mirror", RoleTimers: ".timers",
	RoleSlides: ".slides", RoleSpans: ".spans", RoleAlarm: ".timers.batch", RoleEarly: ".early",
}

// CompanionRoles lists the roles that a companion can have.
var CompanionRoles = slices.Sorted(maps.Keys(suffixes))

// IsCompanion reports whether the role is one of CompanionRoles.
func (r Role) IsCompanion() bool { return r >= RoleOpen }

// Of returns the name of the owner's companion in this role, and for any other role the owner's own name. If the owner
// has no such companion, a table or a view in SQL may have that name, so use Definition.Companion to look for one.
func (r Role) Of(owner string) string { return owner + suffixes[r] }

// JoinState returns the name of the state of a stream's first join.
func JoinState(stream string) string { return stream + ".join" }

// Identity is the role and the owner of a state.
type Identity struct {
	Role Role `json:"role,omitempty"`
	// Owner names the state of a companion, the sink for RoleSink, and the stream for RoleJoin and RoleStep.
	Owner string `json:"owner,omitempty"`
}

// Roles holds the identity of each state, by its name. A name that it lacks has RoleNamed.
type Roles map[string]Identity

// Declare records the identity of a state, and those of its companions among the states of its operator.
func (all Roles) Declare(name string, id Identity, states []state.Schema) {
	all[name] = id
	for _, role := range CompanionRoles {
		companion := role.Of(name)
		if slices.ContainsFunc(states, func(s state.Schema) bool { return s.Name == companion }) {
			all[companion] = Identity{Role: role, Owner: name}
		}
	}
}

// With returns the identities of both. For a name that both have, it takes that of other.
func (all Roles) With(other Roles) Roles {
	both := make(Roles, max(len(all), len(other)))
	maps.Copy(both, all)
	maps.Copy(both, other)
	return both
}

// Is reports whether a state has a role.
func (all Roles) Is(name string, role Role) bool { return all[name].Role == role }

// IsCompanion reports whether a state belongs to another one.
func (all Roles) IsCompanion(name string) bool { return all[name].Role.IsCompanion() }

// Owner returns the state that a companion belongs to. Any other state is its own owner.
func (all Roles) Owner(name string) string {
	if id := all[name]; id.Role.IsCompanion() {
		return id.Owner
	}
	return name
}

// IsOperator reports whether a state belongs to an operator inside a query in SQL, or to an index.
func (all Roles) IsOperator(name string) bool {
	role := all[all.Owner(name)].Role
	return role == RoleOperator || role == RoleViewIndex
}

// Roles returns the identities that the plan's front end has declared.
func (p *Plan) Roles() Roles {
	if p.Definition == nil {
		return nil
	}
	return p.Definition.Roles
}

// Companion returns the owner's companion in a role, or nil if it has none.
func (d *Definition) Companion(owner string, role Role) *StateDefinition {
	if name := role.Of(owner); d.Roles.Is(name, role) {
		return d.State(name)
	}
	return nil
}
