package yaml

import "github.com/tridentd/tridentd/internal/compile/catalog"

// declareColumns makes the format of a table read its columns by their SQL types.
func (s *sqlScript) declareColumns(table string, f *catalog.Format) {
	if s == nil {
		return
	}
	for _, t := range s.content.Tables {
		if t.Name != table {
			continue
		}
		for _, c := range t.Columns {
			f.DeclareSQL(catalog.SQLColumn{Name: c.Name, Type: c.Type, Stored: t.Key != nil})
		}
	}
}
