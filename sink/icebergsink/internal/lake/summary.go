package lake

import (
	"strconv"

	"github.com/apache/iceberg-go"
	"github.com/apache/iceberg-go/table"
)

// The quantities in the summary of a snapshot.
const (
	dataFiles = iota
	records
	deleteFiles
	positionDeletes
	equalityDeletes
	fileBytes
	quantities
)

var summaryNames = [quantities]struct{ added, removed, total string }{
	dataFiles:       {"added-data-files", "deleted-data-files", "total-data-files"},
	records:         {"added-records", "deleted-records", "total-records"},
	deleteFiles:     {"added-delete-files", "removed-delete-files", "total-delete-files"},
	positionDeletes: {"added-position-deletes", "removed-position-deletes", "total-position-deletes"},
	equalityDeletes: {"added-equality-deletes", "removed-equality-deletes", "total-equality-deletes"},
	fileBytes:       {"added-files-size", "removed-files-size", "total-files-size"},
}

// tally sums the quantities of some files.
type tally [quantities]int64

func (t *tally) count(file iceberg.DataFile) {
	switch file.ContentType() {
	case iceberg.EntryContentData:
		t[dataFiles]++
		t[records] += file.Count()
	case iceberg.EntryContentPosDeletes:
		t[deleteFiles]++
		t[positionDeletes] += file.Count()
	case iceberg.EntryContentEqDeletes:
		t[deleteFiles]++
		t[equalityDeletes] += file.Count()
	}
	if size := file.ContentSizeInBytes(); size != nil { // deletion vectors share a file
		t[fileBytes] += *size
	} else {
		t[fileBytes] += file.FileSizeBytes()
	}
}

// summarize returns the summary of a snapshot. parent may be nil.
func summarize(parent *table.Snapshot, added, removed tally) *table.Summary {
	s := &table.Summary{Operation: table.OpOverwrite, Properties: iceberg.Properties{"engine-name": "tridentd"}}
	switch {
	case removed == tally{} && added[deleteFiles] == 0:
		s.Operation = table.OpAppend
	case added[dataFiles] == 0:
		s.Operation = table.OpDelete
	}
	for i, name := range summaryNames {
		if added[i] > 0 {
			s.Properties[name.added] = strconv.FormatInt(added[i], 10)
		}
		if removed[i] > 0 {
			s.Properties[name.removed] = strconv.FormatInt(removed[i], 10)
		}
		if before := totalOf(parent, name.total); before >= 0 {
			s.Properties[name.total] = strconv.FormatInt(before+added[i]-removed[i], 10)
		}
	}
	return s
}

// totalOf returns a total of a snapshot, or -1 if it is unknown. Readers may answer count(*) from it.
func totalOf(s *table.Snapshot, name string) int64 {
	switch {
	case s == nil:
		return 0
	case s.Summary == nil:
		return -1
	}
	return s.Summary.Properties.GetInt64(name, -1)
}
