package definition

import (
	"maps"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/txstate"
)

// retired returns plan.History.Retired after the change. renamed has the new names of sources, and txid is the last one
// of the store by then. See RemovedViews for stays.
func (c *Change) retired(stays func(name string) bool, renamed map[string]string, txid batch.Txid) (all []plan.RetiredView) {
	ofStreams := c.Was.StreamQueries()
	for _, name := range slices.Sorted(maps.Keys(c.RemovedViews(stays))) {
		v := c.Was.RetiredView(name)
		if ofStreams[name] {
			v = c.retire(c.Was.Query(name), txid)
		}
		if v != nil {
			all = append(all, *v)
			all[len(all)-1].Sources = v.SourcesAfter(renamed)
		}
	}
	return all
}

// retire describes a view that the change removes.
func (c *Change) retire(q *plan.QueryPlan, txid batch.Txid) *plan.RetiredView {
	view := c.Was.State(q.Name)
	v := &plan.RetiredView{
		Query: *q, Layers: c.Was.Layers, Operators: view.Joins, Logical: c.Was.Logical, Txid: txid,
		Producers: map[string][]string{}, Sources: map[string]string{}, Separate: slices.Contains(c.Was.Separate, q.Name),
	}
	for _, source := range plan.SourcesOf(view.Paths) {
		v.Sources[source] = source
	}
	for _, s := range c.Was.States {
		name := s.Schema.Name
		if owner := c.Was.Roles.Owner(name); owner != q.Name && !slices.Contains(view.Joins, owner) {
			continue
		}
		v.States = append(v.States, s)
		if producers, isOptional := c.Was.Producers[name]; isOptional {
			v.Producers[name] = producers
		}
	}
	return v
}

// noteReturningViews marks the retired views that the pipeline has again.
func (c *Change) noteReturningViews(head *txstate.Snapshot) {
	for i := range c.Was.Retired {
		v := &c.Was.Retired[i]
		name := v.Query.Name
		if slices.Contains(c.Was.IncompleteViews, name) || c.Is.Query(name) == nil || c.Is.State(name) == nil {
			continue
		}
		sources := slices.Sorted(maps.Values(v.Sources))
		v.Returns = true
		v.IsCurrent = head.Txid == v.Txid
		v.HasMissed = slices.ContainsFunc(head.Positions, func(at txstate.SavedPosition) bool {
			return at.Txid > v.Txid && slices.Contains(sources, at.Source)
		})
		if v.Separate {
			c.Was.Separate = append(c.Was.Separate, name)
			slices.Sort(c.Was.Separate)
		}
		producers := map[string][]string{}
		maps.Copy(producers, v.Producers)
		maps.Copy(producers, c.Was.Producers)
		c.Was.Producers = producers
	}
}

// withoutRetiredOperators removes the operators that a retired view needs from a list of states to drop. stays reports
// whether a state survives the change apart from that list.
func (c *Change) withoutRetiredOperators(dropped []string, stays func(name string) bool) []string {
	retired := c.retired(func(name string) bool { return stays(name) && !slices.Contains(dropped, name) }, nil, 0)
	return slices.DeleteFunc(dropped, func(name string) bool {
		return stays(name) && slices.ContainsFunc(retired, func(v plan.RetiredView) bool { return slices.Contains(v.Operators, name) })
	})
}
