package adhoc

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
)

// ZoneWarnings returns a warning for each view of the statement whose rows can be different in a session's time zone.
// PostgreSQL computes a view in the zone of its reader, and a pipeline in that of its file.
func (p *Prepared) ZoneWarnings(session sqlfunc.Locale) (all []string) {
	q := p.compiled.Load()
	c := q.catalog
	if c.zoned == nil || session.Zone == c.Locale.Zone {
		return nil
	}
	for _, name := range q.named {
		if t := c.byName[name]; t == nil || t.Definition == "" { // it is not a view
			continue
		}
		if slices.Contains(c.zoned(), name) && !session.HasOffsetsOf(c.Locale) {
			all = append(all, fmt.Sprintf("view %s is computed in the time zone %s, so PostgreSQL can give other rows in "+
				"this session's zone; to change the view's zone, SET timezone in the pipeline's file",
				name, cmp.Or(c.Locale.Zone, "UTC")))
		}
	}
	return all
}
