package engine

import "github.com/tridentd/tridentd/emitter"

// expecting passes the decoder's expectations, such as its columns, to a source that detects the format of its input.
// It returns any other source unchanged.
func expecting(src emitter.Source, decoder any) emitter.Source {
	s, detects := src.(emitter.Detecting)
	rows, declares := decoder.(interface{ DeclaredColumns() []string })
	if !detects || !declares {
		return expectingAllColumns(src, decoder)
	}
	c, _ := contentOf(decoder)
	c.Declared = rows.DeclaredColumns()
	return s.Expect(c)
}

// expectingAllColumns is like expecting, but the source leaves out no column. A static table needs that, because its
// stored copy must serve a later program that reads more columns.
func expectingAllColumns(src emitter.Source, decoder any) emitter.Source {
	s, detects := src.(emitter.Detecting)
	c, isDescribed := contentOf(decoder)
	if !detects || !isDescribed {
		return src
	}
	return s.Expect(c)
}

func contentOf(decoder any) (c emitter.Content, isDescribed bool) {
	dec, isDescribed := decoder.(interface {
		Content() (json bool, columns, numbers []string)
	})
	if isDescribed {
		c.JSON, c.Columns, c.Numbers = dec.Content()
	}
	return c, isDescribed
}

// isPartitioned reports whether a source reads files, and its decoder can take columns from their directories.
func isPartitioned(src emitter.Source, decoder any) bool {
	_, readsFiles := src.(emitter.Detecting)
	dec, ok := decoder.(interface{ ReadsPartitionColumns() bool })
	return readsFiles && ok && dec.ReadsPartitionColumns()
}
