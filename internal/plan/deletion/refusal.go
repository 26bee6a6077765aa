package deletion

import (
	"slices"
	"strings"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/names"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/plan"
)

// Refusal returns the error for a name that Find does not know. It names the states upstream whose deletions reach it.
func Refusal(p *plan.Plan, name string) error {
	own := ExchangesOf(p, name)
	if len(own) == 0 && p.Outline.Relation(name) == nil && p.Definition.State(name) == nil {
		return unknown(p, name)
	}
	refuse := func(why, remedy string) error {
		err := phrase.Errorf("cannot delete keys from %s: %s", phrase.State(name), why)
		return batch.NewError(batch.Permanent, batch.CodeConfiguration, "", err, remedy)
	}
	if isReplica(p, name) {
		return refuse("it is the copy of a table in PostgreSQL", "delete the rows there, and the pipeline follows")
	}
	if origins := originsOf(p, own); len(origins) > 0 {
		return refuse("its rows follow those upstream", "delete the keys from "+strings.Join(origins, " or from "))
	}
	return refuse("only a table with a key, an updater, and a grouped aggregate without windows allow that, "+
		"and it follows none of those", "filter the key out of its input and rebuild it, or let its rows expire")
}

func unknown(p *plan.Plan, name string) error {
	var all []string
	for _, e := range p.Exchanges {
		if t := targetOf(p, e); t != nil {
			all = append(all, t.usualName())
		}
	}
	remedy := ""
	if near, ok := names.Nearest(name, all); ok {
		remedy = "did you mean " + near + "?"
	} else if len(all) > 0 {
		remedy = "keys can be deleted from " + phrase.And(all)
	}
	return batch.NewError(batch.Permanent, batch.CodeConfiguration, "", phrase.Errorf("the pipeline has no state or view %q", name), remedy)
}

// usualName returns the name of the target's first view, or else its own.
func (t *Target) usualName() string { return t.Names[min(1, len(t.Names)-1)].Of }

func isReplica(p *plan.Plan, name string) bool {
	return slices.ContainsFunc(p.Sources, func(s *plan.Source) bool { return s.Received != nil && s.Received.State == name })
}

// ExchangesOf names the exchanges that compute a state, a stream, a view or a sink.
func ExchangesOf(p *plan.Plan, name string) (all []string) {
	roles := p.Roles()
	name = roles.Owner(name)
	internals := p.Outline.InternalsOf(name)
	for _, e := range p.Exchanges {
		isOwn := slices.ContainsFunc(internals, func(x *plan.Internal) bool { return x.Name == e.Name && x.Role == "" })
		if rows := e.Rows(); rows != nil {
			isOwn = isOwn || rows.Schema.Name == name || roles[rows.Schema.Name].Owner == name
		}
		if isOwn || e.Name == name {
			all = append(all, e.Name)
		}
	}
	return all
}

// originsOf describes the places where the rows of some exchanges can be deleted.
func originsOf(p *plan.Plan, exchanges []string) (origins []string) {
	for _, e := range slices.Backward(p.Exchanges) {
		if !slices.Contains(exchanges, e.Name) {
			continue
		}
		switch t := targetOf(p, e); {
		case t != nil && len(t.Names) == 1 && p.Roles().IsOperator(t.Schema.Name):
			key := strings.Join(ColumnNames(t.Schema.Key), ", ")
			origins = append(origins, t.Schema.Name+", which is "+p.Outline.Label(t.Schema.Name)+" and has the key ("+key+")")
		case t != nil:
			origins = append(origins, t.usualName())
		case e.Rows() != nil && isReplica(p, e.Rows().Schema.Name):
			origins = append(origins, e.Rows().Schema.Name+" in PostgreSQL")
		default:
			exchanges = appendNew(exchanges, e.Producers...)
		}
	}
	slices.Sort(origins)
	return origins
}
