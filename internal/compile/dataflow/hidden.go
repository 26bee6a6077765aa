package dataflow

import (
	"strings"

	"github.com/tridentd/tridentd/internal/base/timefmt"
)

// DataPrefix leads the name by which a pipeline reads a field that a record property hides, as in "_value._offset".
const DataPrefix = "_value."

// DataName returns the name that a source's field has in the data. Only a hidden field has another one.
func DataName(field string) string {
	if name, ok := strings.CutPrefix(field, DataPrefix); ok && IsProperty(name) {
		return name
	}
	return field
}

// TimeFormat returns the declared format of a timestamp by its name in the data, or nil.
func (f *Format) TimeFormat(inData string) *timefmt.Format {
	if IsProperty(inData) {
		return f.Times[DataPrefix+inData]
	}
	return f.Times[inData]
}

// hiddenColumn returns the root column of a hidden field, if name is one that the source's records can have.
func (s *Source) hiddenColumn(name string) (int, bool) {
	inData := DataName(name)
	if inData == name || s.Format.Plain() || !s.Format.mayHave(inData) {
		return 0, false
	}
	t := s.Format.typeOf(inData)
	if i := indexOf(s.Format.Types, name); i >= 0 {
		t = s.Format.Types[i].Type
	}
	return s.column(name, t, FromValue), true
}
