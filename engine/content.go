package engine

import "github.com/tridentd/tridentd/emitter"

// expecting passes the decoder's expectations, such as its columns, to a source that detects the format of its input.
// It returns any other source unchanged.
func expecting(src emitter.Source, decoder any) emitter.Source {
	s, detects := src.(emitter.Detecting)
	dec, describes := decoder.(interface {
		Content() (json bool, columns, numbers []string)
	})
	rows, declares := decoder.(interface{ DeclaredColumns() []string })
	if !detects || !describes && !declares {
		return src
	}
	var c emitter.Content
	if describes {
		c.JSON, c.Columns, c.Numbers = dec.Content()
	}
	if declares {
		c.Declared = rows.DeclaredColumns()
	}
	return s.Expect(c)
}

// isPartitioned reports whether a source reads files, and its decoder can take columns from their directories.
func isPartitioned(src emitter.Source, decoder any) bool {
	_, readsFiles := src.(emitter.Detecting)
	dec, ok := decoder.(interface{ ReadsPartitionColumns() bool })
	return readsFiles && ok && dec.ReadsPartitionColumns()
}
