package reconcile

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/query"
)

// Outlook is what readers and sinks know of the wanted version before it runs.
type Outlook struct {
	// Importing is the plan whose views are being filled, or nil.
	Importing *plan.Plan
	// Withdrawn says why a view or a sink is no longer available, by its name.
	Withdrawn map[string]string
	// Replaced names the views whose definitions are out of date, unless the store has recorded that.
	Replaced []string
}

// Equal reports whether two outlooks are the same.
func (o Outlook) Equal(other Outlook) bool {
	return o.Importing == other.Importing && maps.Equal(o.Withdrawn, other.Withdrawn) &&
		slices.Equal(o.Replaced, other.Replaced)
}

// Outlook returns the outlook while the plan p runs.
func (c *Controller) Outlook(p *plan.Plan) (o Outlook) {
	r := c.imports.views.current(p)
	if r == nil {
		return c.outlookAfterEdit(p)
	}
	if IsCurrent(p, r.found) {
		c.imports.withdrawn.Store(nil)
		c.imports.outlook.Store(nil)
		return o
	}
	if next := c.imports.filling.Load(); next != nil && next != p && next.AsWritten() == r.file {
		o.Importing = next
	}
	known := c.imports.outlook.Load()
	if known == nil || known.running != p || known.found != r.found || known.Importing != o.Importing {
		known = outlookOf(p, r.found, o.Importing)
		c.imports.outlook.Store(known)
	}
	c.imports.withdrawn.Store(new(known.Withdrawn))
	o.Replaced = slices.Clone(known.Replaced)
	o.Withdrawn = maps.Clone(known.Withdrawn)
	return o
}

// knownOutlook is an Outlook with what it follows from. It is kept because waiting readers poll, and is immutable.
type knownOutlook struct {
	Outlook
	running *plan.Plan
	found   *plan.Import
}

func outlookOf(p *plan.Plan, found *plan.Import, importing *plan.Plan) *knownOutlook {
	o := Outlook{Importing: importing}
	o.Replaced = slices.DeleteFunc(p.ReplacedBy(found), func(name string) bool {
		return slices.Contains(p.Import().Replaced, name) || slices.Contains(p.Import().Dropped, name)
	})
	o.Withdrawn = map[string]string{}
	o.withdraw(p, p.Import().Withdrawing(found).Refused)
	if o.Importing != nil {
		o.withdraw(o.Importing, o.Importing.Import().Withdrawing(found).Refused)
	}
	return &knownOutlook{Outlook: o, running: p, found: found}
}

// outlookAfterEdit keeps the views that were withdrawn during the fill of an edit so, until its file has a reading.
func (c *Controller) outlookAfterEdit(p *plan.Plan) (o Outlook) {
	earlier := c.imports.withdrawn.Load()
	if earlier != nil && p.Import() != nil && c.imports.views.accepted.Load() != nil {
		o.Withdrawn = map[string]string{}
		o.withdraw(p, *earlier)
	}
	return o
}

// withdraw adds the imported views of a plan that are refused, and all that the file declares above them.
func (o Outlook) withdraw(p *plan.Plan, refused map[string]string) {
	for _, r := range p.Outline.Relations { // each follows those that it reads
		isUnreadable := r.Refused || slices.Contains(p.Import().Dropped, r.Name)
		if r.Imported && !isUnreadable && refused[r.Name] != "" {
			o.Withdrawn[r.Name] = refused[r.Name]
		}
		for _, name := range r.Reads {
			if cause := o.Withdrawn[name]; cause != "" && !r.Imported {
				o.Withdrawn[r.Name] = "it reads " + name + ", which is not available: " + cause
			}
		}
	}
}

// IsCurrent reports whether all readers of a plan get what some definitions imply.
func IsCurrent(p *plan.Plan, found *plan.Import) bool {
	have := p.Import()
	return have != nil && have.Digest == found.Digest && len(have.Deferred) == 0
}

// Outdated names the relations whose readers may get another answer once a plan has imported some definitions.
func Outdated(p *plan.Plan, found *plan.Import) []string {
	have := p.Import()
	names := slices.Clone(have.Deferred)
	if have.Digest != found.Digest {
		if have.File != found.File { // other patterns may show or hide a view
			isInBoth := func(name string) bool { return slices.Contains(have.Views, name) && slices.Contains(found.Views, name) }
			names = append(names, slices.DeleteFunc(slices.Concat(have.Views, found.Views), isInBoth)...)
		}
		names = append(names, changedRelations(have, found)...)
		names = append(names, query.OtherDefinitions)
	}
	for _, r := range p.Outline.Relations {
		isLeftOut := r.Refused && have.Refused[r.Name] == "" && have.Held[r.Name] == "" // so its inputs are unknown
		if isLeftOut || !r.Imported && have.File != found.File {
			names = append(names, r.Name)
		}
	}
	return withReaders(p, names)
}

// Attempted returns the definitions that an attempt is applying, or nil. The database may have undone them since.
// Call it after ReadViews and before taking the running plan, so that no switch is missed.
func (c *Controller) Attempted() *plan.Import { return c.imports.attempted.Load() }

// Superseded names the relations that an attempt may switch to other definitions than found. attempted may be nil.
func Superseded(p *plan.Plan, attempted, found *plan.Import) []string {
	if attempted == nil || attempted.Digest == found.Digest {
		return nil
	}
	return append(withReaders(p, changedRelations(attempted, found)), query.OtherDefinitions)
}

// changedRelations names the relations that two imports define or refuse differently. Names may repeat.
func changedRelations(was, is *plan.Import) (names []string) {
	for _, listed := range []map[string]string{was.Relations, is.Relations, is.Refused} {
		for name := range listed { // order: the callers sort them
			if was.Relations[name] != is.Relations[name] || was.Refused[name] != is.Refused[name] {
				names = append(names, name)
			}
		}
	}
	return names
}

// demand says that a reader waits for some definitions.
type demand struct {
	digest string
	names  []string
}

// Demand makes the definitions found due, because a reader waits for the named relations. The reader repeats the call.
func (c *Controller) Demand(found *plan.Import, names []string) {
	last := c.imports.demand.Swap(&demand{digest: found.Digest, names: names})
	if last == nil || last.digest != found.Digest || c.imports.views.trouble.Load() != nil {
		c.imports.views.due.send()
	}
	c.woken.send()
}

// ImportTrouble returns why the database's views are not followed at present, or nil.
func (c *Controller) ImportTrouble() error {
	if err := cmp.Or(c.imports.views.trouble.Load(), c.imports.trouble.Load()); err != nil {
		return fmt.Errorf("%s: %w", NotFollowing, *err)
	}
	return nil
}

// Refusals returns a message for each view and sink that an import has left out of a plan.
func Refusals(p *plan.Plan) (all []string) {
	if p.Import() == nil {
		return nil
	}
	for _, r := range p.Outline.Relations {
		if r.Held != "" {
			all = append(all, "sink "+r.Name+" is held, because "+r.Held)
		} else if r.Refused && !slices.Contains(p.Import().Deferred, r.Name) {
			all = append(all, r.Name+" "+r.Unreadable)
		}
	}
	return all
}

// NewRefusals returns the Refusals of a plan that its predecessor lacks.
func NewRefusals(was, is *plan.Plan) []string {
	known := Refusals(was)
	return slices.DeleteFunc(Refusals(is), func(text string) bool { return slices.Contains(known, text) })
}
