package migrate

import (
	"strings"

	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/remedy"
)

// warnOfChangedValues warns of the stored values that an edit deletes or replaces.
func (r *resolution) warnOfChangedValues() {
	r.warnOfReplacedColumns()
	if names := r.losingValues(); len(names) > 0 {
		r.warn("the change deletes stored values of %s; once their input has expired, only its savepoint has them",
			strings.Join(names, ", "))
	}
}

// warnOfReplacedColumns is like warnOfStaleReaders, for the columns that get another aggregate.
func (r *resolution) warnOfReplacedColumns() {
	for _, w := range r.Rewrites {
		name := w.Is.Rows.Name
		if !r.ReplacesColumns(name) {
			continue
		}
		if readers := r.change.StaleReaders(r.Resolution, name); len(readers) > 0 {
			r.warn("%s: a column has another aggregate, and its old value stays in %s until its row changes; to use the "+
				"new values at once, without any input, %s",
				phrase.State(name), strings.Join(readers, ", "), remedy.Migrate(cmdline.Rebuild.Each(readers)...))
		}
	}
}

// losingValues names the views, sinks and states that may lose the only copy of some values without a user's decision.
func (r *resolution) losingValues() []string {
	if r.refusal != nil || r.options.Decides() || !r.change.HasCommitted {
		return nil
	}
	return r.change.LosingValues(r.Resolution, r.fills)
}
