package icebergsource

import (
	"cmp"
	"context"
	"fmt"
	"runtime/debug"
	"slices"
	"strings"

	"github.com/apache/iceberg-go"
	"github.com/apache/iceberg-go/table"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/base/phrase"
)

// The files of a span are sorted by their sequence numbers and paths, and divided into groups. The rows of a group that are not deleted take its
// first offsets. The limits of a group therefore belong to the stored format. A group is read with one call of the library,
// which loads a file of deletes once for all data files of that call.
const (
	groupFiles = 64
	groupRows  = 1 << 20
)

// files returns the sorted data files of a snapshot with their deletes, or only those that it has appended.
func (s *snapshot) files(ctx context.Context, isFullScan bool) (files []table.FileScanTask, err error) {
	if isFullScan {
		files, err = s.scan(s.metadata, table.WithSnapshotID(s.SnapshotID)).PlanFiles(ctx)
	} else {
		files, err = s.appendedFiles()
	}
	slices.SortStableFunc(files, func(a, b table.FileScanTask) int {
		return cmp.Or(cmp.Compare(sequenceOf(a), sequenceOf(b)),
			strings.Compare(a.File.FilePath(), b.File.FilePath()), cmp.Compare(a.Start, b.Start))
	})
	return joinParts(files), s.classify(ctx, err)
}

func sequenceOf(f table.FileScanTask) int64 {
	if f.DataSequenceNumber == nil {
		return 0
	}
	return *f.DataSequenceNumber
}

// joinParts undoes the library's division of large files, which depends on a property of the table. parts is sorted.
func joinParts(parts []table.FileScanTask) (files []table.FileScanTask) {
	var first table.FileScanTask // the first part of the current file
	for _, part := range parts {
		if first.File == nil || first.File.FilePath() != part.File.FilePath() {
			first = part
		}
		if part.Start == first.Start { // a table can list a file twice
			part.Start = 0
			part.Length = part.File.FileSizeBytes()
			files = append(files, part)
		}
	}
	return files
}

func (s *snapshot) appendedFiles() (files []table.FileScanTask, _ error) {
	manifests, err := s.Manifests(s.storage)
	if err != nil {
		return nil, err
	}
	for _, m := range manifests {
		if m.SnapshotID() != s.SnapshotID || m.ManifestContent() != iceberg.ManifestContentData {
			continue
		}
		for entry, err := range m.Entries(s.storage, true) {
			if err != nil {
				return nil, err
			}
			if entry.Status() == iceberg.EntryStatusADDED && entry.SnapshotID() == s.SnapshotID {
				files = append(files, table.FileScanTask{File: entry.DataFile()})
			}
		}
	}
	return files, nil
}

// rowsOf counts the rows of some files, including the deleted ones.
func rowsOf(files []table.FileScanTask) (rows int64) {
	for _, f := range files {
		rows += f.File.Count()
	}
	return rows
}

// firstGroup returns the group with which some files begin.
func firstGroup(files []table.FileScanTask) []table.FileScanTask {
	n := 1
	for rows := files[0].File.Count(); n < min(len(files), groupFiles); n++ {
		rows += files[n].File.Count()
		if rows > groupRows {
			break
		}
	}
	return files[:n]
}

// These estimate the memory of one deleted row, while the library holds it.
const (
	positionDeleteBytes = 32
	equalityDeleteBytes = 96
)

// checkDeletes refuses a group whose deletes would take more than a quarter of the memory limit.
func (s *snapshot) checkDeletes(group []table.FileScanTask) error {
	var bytes int64
	counted := map[string]bool{}
	count := func(files []iceberg.DataFile, bytesPerRow int64) {
		for _, f := range files {
			if !counted[f.FilePath()] {
				counted[f.FilePath()] = true
				bytes += f.Count() * bytesPerRow
			}
		}
	}
	for _, f := range group {
		count(f.DeleteFiles, positionDeleteBytes)
		count(f.EqualityDeleteFiles, equalityDeleteBytes)
	}
	if bytes <= debug.SetMemoryLimit(-1)/4 {
		return nil
	}
	cause := fmt.Errorf("the deletes of the table %s need about %d MiB, which is more than a quarter of the memory", s.of.cfg.Table, bytes>>20)
	return phrase.NewError(batch.Permanent, batch.CodeConfiguration, operation, cause,
		phrase.Of("raise memory_limit; or compact the table, and then %s", cmdline.StartOver))
}
