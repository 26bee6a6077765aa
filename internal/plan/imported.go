package plan

import (
	"context"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/client/receiver"
)

// Import is what a pipeline has taken from the database whose views it follows. A store records it with the plan.
// It is immutable once a plan has it.
type Import struct {
	// Server and Timeline identify the database.
	Server   string `json:"server"`
	Timeline int    `json:"timeline"`
	// File is a digest of the statements and patterns of the file that it was made for.
	File string `json:"file"`
	// Digest is the same for two imports of the same definitions, whatever the statistics of the tables.
	Digest string `json:"digest"`

	// Statements declare the views and all that they need.
	Statements string `json:"statements"`
	// Relations has a digest of each table and view in Statements. That of a view covers the views beneath it.
	Relations map[string]string `json:"relations,omitempty"`
	// Types is a digest of the types that queries can name. The imports of release b338e9e1 lack it.
	Types string `json:"types,omitempty"`
	// Views names those that readers see.
	Views []string `json:"views,omitempty"`
	// Refused says why a view cannot be read, by its name.
	Refused map[string]string `json:"refused,omitempty"`
	// Omitted says why a statement does not fit the others, by a digest of its text.
	Omitted map[string]string `json:"omitted,omitempty"`
	// Held says why a sink of the file cannot take the rows of the new views, or why a view is not filled, by its name.
	Held map[string]string `json:"held,omitempty"`
	// Written says what each sink of the file wrote before this import, by its name. It outlasts a hold.
	Written map[string]WrittenColumns `json:"written,omitempty"`
	// Replaced names the views whose definitions are known to be out of date. See Plan.ReplacedBy.
	Replaced []string `json:"replaced,omitempty"`
	// Deferred names the views whose changes a later import applies, because others have overtaken their fill. Each has
	// its previous statement and digest, or else is Held and has no digest.
	Deferred []string `json:"deferred,omitempty"`
	// Dropped names the views that the database has dropped, and that are still maintained in case they return.
	Dropped []string `json:"dropped,omitempty"`
	// Partial says that the run still has to replace it: a sink is to be tried again, or Statements are out of date.
	Partial bool `json:"partial,omitempty"`
	// NoSpareTable is false in the imports of release b338e9e1. If no view reads a table, their plan reads one anyway,
	// because that release could not advance the replication slot otherwise.
	NoSpareTable bool `json:"no_spare_table,omitempty"`
}

// Equal reports whether two imports are the same. Either may be nil.
func (i *Import) Equal(o *Import) bool {
	if i == o || i == nil || o == nil {
		return i == o
	}
	return reflect.DeepEqual(i.normalized(), o.normalized())
}

// normalized returns a copy of i in which Relations, Refused, Omitted and Held are not nil, because the store does not
// distinguish a nil map from an empty one.
func (i *Import) normalized() *Import {
	c := *i
	for _, m := range []*map[string]string{&c.Relations, &c.Refused, &c.Omitted, &c.Held} {
		*m = maps.Collect(maps.All(*m)) // order: it fills a map
	}
	return &c
}

// Clone returns a copy whose Relations, Refused, Omitted and Held can be modified.
func (i *Import) Clone() *Import { return i.normalized() }

// Withdrawing returns a copy that also refuses the views which a later import refuses or lacks. It needs no fill.
func (i *Import) Withdrawing(later *Import) *Import {
	c := i.normalized()
	c.Partial = true
	c.Digest = ""
	for _, name := range i.Views {
		if !slices.Contains(later.Views, name) {
			c.Refused[name] = "it has been dropped, or no longer matches connections.postgres.views"
		}
	}
	maps.Copy(c.Refused, later.Refused)
	return c
}

// Covers reports whether a later import for the same file adds or changes no table or view.
func (i *Import) Covers(later *Import) bool {
	for name, digest := range later.Relations { // order: any one decides
		if i.Relations[name] != digest || i.Refused[name] != "" && later.Refused[name] == "" {
			return false
		}
	}
	return i.File == later.File
}

// Failing returns a copy of i to use in place of a later import that cannot be applied. The copy refuses each relation
// that is new or changed in later, with the given cause.
func (i *Import) Failing(later *Import, cause string) *Import {
	c := i.Withdrawing(later)
	c.Digest = later.Digest
	for name, digest := range later.Relations { // order: it fills a map
		appears := slices.Contains(later.Views, name) && !slices.Contains(i.Views, name)
		if appears || i.Relations[name] != digest {
			c.Refused[name] = cause
		}
	}
	return c
}

// Holding returns a copy of i that leaves out the named sinks and views for the given cause. The copy is Partial if the
// file declares one of them.
func (i *Import) Holding(names []string, cause string) *Import {
	c := i.normalized()
	for _, name := range names {
		c.Held[name] = cause
		c.Partial = c.Partial || i.Relations[name] == ""
	}
	return c
}

// FollowedViews is the part of a plan that follows the views of a database.
type FollowedViews struct {
	// Server is the database, also while the plan reads none of its tables.
	Server receiver.Server
	// Every is the interval between two checks.
	Every time.Duration
	// AnyServer says that another database may replace the one of the last import.
	AnyServer bool
	// Open returns a source that has not connected yet.
	Open func() ViewSource
	// Blame returns entries for Import.Omitted, given the error of Plan.WithImport.
	Blame func(*Import, error) map[string]string
	// Keep returns found with the statements that have has for some dropped views.
	Keep func(have, found *Import, dropped []string) *Import
	// Inputs returns the tables and views beneath each view of an import, including indirect ones.
	Inputs func(*Import) map[string][]string
	// Revert returns the statements of found, but with those of have for some views. ok is false if these views could
	// then mean something else, because what they use has changed.
	Revert func(have, found *Import, views []string) (statements string, ok bool)
}

// ViewSource reads the definitions of a database. It is not safe for concurrent use.
type ViewSource interface {
	// Read returns the definitions as they are now. It is cheap if nothing has changed.
	Read(ctx context.Context) (*Import, error)
	Close()
}

// Import returns the import that the plan was compiled with, or nil if it has none.
func (p *Plan) Import() *Import {
	if p == nil || p.Definition == nil {
		return nil
	}
	return p.Definition.Import
}

// ReplacedBy names the imported views that a later import changes or lacks, and all that reads them.
func (p *Plan) ReplacedBy(later *Import) (names []string) {
	isReplaced := func(name string) bool { return slices.Contains(names, name) }
	for _, r := range p.Outline.Relations { // each follows those that it reads
		digest := p.Import().Relations[r.Name]
		differs := r.Imported && r.Kind != KindTable && digest != "" && digest != later.Relations[r.Name]
		if differs || slices.ContainsFunc(r.Reads, isReplaced) {
			names = append(names, r.Name)
		}
	}
	slices.Sort(names)
	return names
}

// Importing compiles the pipeline with a new import. It omits the statements that do not fit the others, and holds the
// sinks that would lose a column.
func (p *Plan) Importing(i *Import) (*Plan, error) {
	i = i.normalized()
	i.Written = p.writtenColumns()
	q, err := p.withFitting(i)
	if err != nil {
		return nil, err
	}
	narrowed := q.narrowedSinks()
	if len(narrowed) == 0 {
		return q, nil
	}
	i = q.Import().normalized()
	maps.Copy(i.Held, narrowed)
	return p.withFitting(i)
}

// WithFile compiles another version of the file of p, with an import that was read for that version. It omits only the
// statements that p would omit too, so a mistake in the edit is an error.
func (p *Plan) WithFile(file *Plan, i *Import) (*Plan, error) {
	was, err := p.Importing(i)
	if err != nil {
		return nil, err
	}
	is, err := file.retyped(was.Import(), was.Definition.Adopted, p.Definition.SinkKeys)
	if err != nil || len(was.Import().Held)+len(was.Import().Omitted) == 0 {
		return is, err
	}
	return is.Importing(i) // the edit may have corrected them
}

// CheckServer returns an error if some definitions come from a different server, or an earlier timeline, than the plan's
// import. Otherwise a wrong URL would remove every view.
func (p *Plan) CheckServer(found *Import) error {
	have := p.Import()
	if have == nil || p.Following.Views.AnyServer || len(p.Sources) == 0 {
		return nil
	}
	if found.Server == have.Server && found.Timeline >= have.Timeline {
		return nil
	}
	return batch.NewError(batch.Transient, batch.CodeUnavailable, "import",
		fmt.Errorf("the views are from %s on timeline %d, and the URL leads to %s on timeline %d",
			have.Server, have.Timeline, found.Server, found.Timeline),
		"correct the URL; if the database has moved, resync its tables")
}

// withFitting compiles the pipeline with an import, and without the statements that do not fit the others.
func (p *Plan) withFitting(i *Import) (*Plan, error) {
	adopted := p.Definition.Adopted
	if !i.Partial { // it declares its tables with the types that they have now
		adopted = nil
		for _, a := range p.Definition.Adopted {
			if r := p.Outline.Relation(a.Source); r != nil && !r.Hidden {
				adopted = append(adopted, a)
			}
		}
	}
	for {
		q, err := p.WithImport(i, adopted)
		if err == nil {
			return q, nil
		}
		before := len(i.Omitted)
		i = i.normalized()
		maps.Copy(i.Omitted, p.Following.Views.Blame(i, err))
		if len(i.Omitted) == before {
			return nil, err
		}
	}
}
