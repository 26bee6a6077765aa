package plandiff

import (
	"cmp"
	"slices"
	"strconv"

	"github.com/tridentd/tridentd/internal/plan"
)

// versions reports each step before a state whose version has changed. Companions follow the decision for their owner,
// so they are reported only if that has no state of its own.
func (c *comparison) versions(was, is *plan.StateDefinition) {
	name := is.Schema.Name
	for _, subject := range namesOf(was.Versions, is.Versions, plan.StepVersion.Subject) {
		w, i := versionOf(was, subject), versionOf(is, subject)
		owner := c.is.Roles.Owner(name)
		if w.Version == i.Version || owner != name && c.is.State(owner) != nil {
			continue
		}
		d := Difference{
			Kind: State, Name: name, Aspect: "version of " + subject, Was: versionText(w), Is: versionText(i),
			Need: Accept, States: []string{name}, KeepsRetractions: w.Indirect && i.Indirect,
		}
		if _, recomputes := c.was.Producers[plan.RoleInputs.Of(owner)]; recomputes && !d.KeepsRetractions {
			d.Need = Rebuild
			d.Means = "under PureFunctions, the new version could not retract the rows of the old one"
		}
		c.add(d)
	}
}

// versionOf returns the version of a step before a state. A missing one is Indirect, so that the other side decides.
func versionOf(s *plan.StateDefinition, subject string) plan.StepVersion {
	for _, v := range s.Versions {
		if v.Subject() == subject {
			return v
		}
	}
	return plan.StepVersion{Indirect: true}
}

func versionText(v plan.StepVersion) string {
	if v.Version == "" {
		return "none"
	}
	return strconv.Quote(v.Version)
}

// renamedVersions returns a copy of versions with the new names of states and sources.
func (r *resolver) renamedVersions(versions []plan.StepVersion) []plan.StepVersion {
	if len(versions) == 0 {
		return nil
	}
	renames := map[plan.VersionKind]map[string]string{plan.VersionOfState: r.d.Rename, plan.VersionOfSource: r.d.Sources}
	versions = slices.Clone(versions)
	for i, v := range versions {
		versions[i].Name = cmp.Or(renames[v.Kind][v.Name], v.Name)
	}
	return versions
}
