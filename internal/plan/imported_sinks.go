package plan

import "slices"

// A sink with SELECT * still compiles when its view loses a column. Its destination would then keep outdated values in
// that column, so the sink is held until the column returns or its query is edited.

// WrittenColumns names the columns that the query of a sink has had.
type WrittenColumns struct {
	Query   string   `json:"query"` // see Relation.Query
	Columns []string `json:"columns"`
}

// writtenColumns returns Import.Written for the next import. It is nil if there are no sinks.
func (p *Plan) writtenColumns() map[string]WrittenColumns {
	if p.Import() == nil {
		return nil
	}
	all := map[string]WrittenColumns{}
	for _, r := range p.Outline.Relations {
		if earlier, ok := p.Import().Written[r.Name]; ok && r.Refused {
			all[r.Name] = earlier
		} else if r.Kind == KindSink && !r.Refused {
			all[r.Name] = WrittenColumns{Query: r.Query, Columns: r.columnNames()}
		}
	}
	if len(all) == 0 {
		return nil
	}
	return all
}

// narrowedSinks returns entries for Import.Held: the sinks that lack a column which the same query has written.
func (p *Plan) narrowedSinks() map[string]string {
	causes := map[string]string{}
	for _, r := range p.Outline.Relations {
		written := p.Import().Written[r.Name]
		if r.Kind != KindSink || r.Refused || r.Query != written.Query {
			continue
		}
		columns := r.columnNames()
		isLost := func(name string) bool { return !slices.Contains(columns, name) }
		switch at := slices.IndexFunc(written.Columns, isLost); {
		case at < 0:
		case written.Columns[at] == addedKey:
			causes[r.Name] = "its query no longer needs the key " + addedKey + "; " + remedyPinKey
		default:
			causes[r.Name] = "its query has lost the column " + written.Columns[at] +
				"; to continue without it, name the other columns in the query"
		}
	}
	return causes
}

func (r *Relation) columnNames() (names []string) {
	for _, c := range r.Columns {
		names = append(names, c.Name)
	}
	return names
}
