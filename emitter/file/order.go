package file

import (
	"cmp"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// This file decides in which order files are applied, where that matters. The source's paths come in the listed order.
// The files of one path are sorted by their names. Modification times decide only what the names leave open.

// timeTolerance is the difference in modification times that copying a set of files can cause.
const timeTolerance = time.Minute

// rank has the facts about a file that decide when it is applied.
type rank struct {
	fileName
	path     int       // the index of its path; -1 if it belongs before all of them
	modified time.Time // when the file was found; zero if that is unknown, as for a log's generation
	isEmpty  bool
	isBegun  bool // records have been read from it

	// The remaining fields are working values of a sort.
	index    int    // in the caller's list
	sortDate string // see sortByDate
	sortTime int64  // see sortByArrival
	isPlaced bool   // placeDated has settled its order among the dated files
}

// conflict is a pair of waiting files whose names and modification times disagree.
type conflict struct{ firstByName, firstByTime *rank }

// sortsFiles reports whether the files are applied in an order of their own. A source transaction may span several
// files, which must then be in one batch, and a batch has them in partition order.
func (e *Emitter) sortsFiles() bool { return e.inOrder || e.source.ordered && !e.aligned }

// mayNeedOrder reports whether the files are sorted now, or may have to be once their columns differ. Each file then gets
// a rank when it is found.
func (e *Emitter) mayNeedOrder() bool { return e.sortsFiles() || e.source.container != nil }

// newRank returns the rank of a listed file.
func (e *Emitter) newRank(file found) *rank {
	r := &rank{path: file.listed}
	fixed := 0
	if r.path >= 0 {
		glob := filepath.ToSlash(filepath.Clean(e.source.globs[r.path])) + "/"
		fixed = strings.LastIndexByte(file.name[:commonPrefix(file.name, glob)], '/') + 1
	}
	r.fileName = parseName(file.name, fixed, e.exists)
	if file.info != nil {
		r.modified = file.info.ModTime()
		r.isEmpty = file.info.Size() == 0
	}
	switch {
	case e.source.ordered:
		r.path = 0
	case e.rotates() && !e.exists(file.name): // it has only rotated files, as an archive directory does
		r.path = -1
	case r.log != "" && e.source.matches(r.log):
		r.path = min(r.path, e.source.pathOf(r.log))
	}
	return r
}

func (e *Emitter) exists(name string) bool {
	_, err := e.source.tree.Stat(resolve(e.dir, name))
	return err == nil
}

// rankOf returns the rank of a partition. The caller holds e.mu.
func (e *Emitter) rankOf(f *partition) *rank {
	if f.rank == nil { // it is a log's generation, or was missing at the start
		f.rank = e.newRank(found{location: location{name: f.id.Topic}, listed: e.source.pathOf(f.id.Topic)})
	}
	f.rank.isBegun = f.planned > 0 || f.id.Number > 0
	return f.rank
}

// inSequence returns files in the order in which they are applied. The generations of a log must be adjacent and in
// order, and stay so. The caller holds e.mu.
func (e *Emitter) inSequence(files []*partition) []*partition {
	if !e.sortsFiles() && !e.columnsDiffer {
		return files
	}
	ranks := make([]*rank, 0, len(files))
	for i, f := range files {
		if i == 0 || f.id.Topic != files[i-1].id.Topic {
			r := e.rankOf(f)
			r.index = i
			ranks = append(ranks, r)
		}
	}
	e.source.sortRanks(ranks)
	sequence := make([]*partition, 0, len(files))
	for _, r := range ranks {
		for i := r.index; i < len(files) && files[i].id.Topic == r.text; i++ {
			sequence = append(sequence, files[i])
		}
	}
	return sequence
}

// sortRanks puts files into the order in which they are applied. It returns a conflict that only the user can settle, if
// there is one. Those files are then in the order of their modification times.
func (s Source) sortRanks(all []*rank) (unsettled *conflict) {
	slices.SortStableFunc(all, func(a, b *rank) int { return a.path - b.path })
	for _, files := range groups(all, func(a, b *rank) bool { return a.path == b.path }) {
		sortByName(files)
		if !s.ordered {
			placeDated(files)
			unsettled = cmp.Or(unsettled, sortByArrival(files))
		}
	}
	return unsettled
}

// groups splits a list between the neighbours that do not belong together.
func groups(all []*rank, together func(a, b *rank) bool) (parts [][]*rank) {
	start := 0
	for i := range all {
		if i+1 == len(all) || !together(all[i], all[i+1]) {
			parts = append(parts, all[start:i+1])
			start = i + 1
		}
	}
	return parts
}

// sortByName compares numbers by value. Names of one length whose letters differ are compared by their bytes, because
// they may count in hexadecimal.
func sortByName(files []*rank) {
	first := files[0]
	hasLetters := slices.ContainsFunc(files, func(r *rank) bool { return r.series != first.series })
	needsKeys := slices.ContainsFunc(files, func(r *rank) bool { return len(r.text) != len(first.text) || r.log != "" })
	slices.SortFunc(files, func(a, b *rank) int {
		if a.key == b.key || hasLetters && !needsKeys {
			return strings.Compare(a.text, b.text)
		}
		return strings.Compare(a.key, b.key)
	})
}

// placeDated puts the dated files in a list that is sorted by name into the order of their dates. Each undated file stays
// after all files whose names are lower, as app.log stays after app.log-20260131.
func placeDated(files []*rank) {
	var dated []*rank
	for _, r := range files {
		r.isPlaced = false
		if r.date != "" {
			dated = append(dated, r)
		}
	}
	sortByDate(dated)
	merged := make([]*rank, 0, len(files))
	for _, r := range files {
		if r.date == "" {
			merged = append(merged, r)
			continue
		}
		for !r.isPlaced {
			dated[0].isPlaced = true
			merged = append(merged, dated[0])
			dated = dated[1:]
		}
	}
	copy(files, merged)
}

// staysAfter reports whether r goes after the file before it, whatever their modification times are.
func (r *rank) staysAfter(prev *rank) bool {
	return r.isPlaced && prev.isPlaced || r.follows(&prev.fileName)
}

// sortByDate merges the series of files that are sorted by name, so that export-2026-03-01 goes before changes-2026-03-02.
// Within one day, each series keeps its order.
func sortByDate(files []*rank) {
	for i, r := range files {
		r.sortDate = r.date
		if i > 0 && r.sharesSeriesAndDay(&files[i-1].fileName) {
			r.sortDate = max(r.sortDate, files[i-1].sortDate)
		}
	}
	slices.SortStableFunc(files, func(a, b *rank) int { return strings.Compare(a.sortDate, b.sortDate) })
	for _, sameDate := range groups(files, func(a, b *rank) bool { return a.sortDate == b.sortDate }) {
		sortByArrival(sameDate)
	}
}

// sortByArrival reorders files that are sorted by name, except where one name clearly follows another or dates have
// settled the order. Files that have been begun go first. The others go by their modification times, if most names are
// random or there is a conflict. It returns that conflict, unless the names may be random.
func sortByArrival(files []*rank) *conflict {
	var waiting, random int
	for _, r := range files {
		if !r.isBegun && !r.isPlaced {
			waiting++
			if r.isRandom {
				random++
			}
		}
	}
	areRandom := 2*random >= waiting
	c := findConflict(files)
	var floor int64      // the highest sortTime of the files that the current one must follow
	var highest int64    // the highest sortTime since the last name that is unrelated to the one before it
	var lastPlaced int64 // the sortTime of the last file that was placed by its date
	for i, r := range files {
		switch {
		case r.isBegun:
			r.sortTime = 0
		case c == nil && !areRandom:
			r.sortTime = 1
		default:
			r.sortTime = max(r.modified.UnixMicro(), 1)
		}
		switch prev := files[max(i-1, 0)]; {
		case r.staysAfter(prev):
			floor = highest
		case r.stem != prev.stem:
			floor, highest = 0, 0
		case r.id == prev.id && countsUpTo(onlyDifference(prev.text, r.text)): // one id with a counter
			r.sortTime = max(r.sortTime, prev.sortTime)
		}
		r.sortTime = max(r.sortTime, floor)
		if r.isPlaced {
			r.sortTime = max(r.sortTime, lastPlaced)
			lastPlaced = r.sortTime
		}
		highest = max(highest, r.sortTime)
	}
	slices.SortStableFunc(files, func(a, b *rank) int { return cmp.Compare(a.sortTime, b.sortTime) })
	if c == nil || areRandom || mayBeRandom(&c.firstByName.fileName, &c.firstByTime.fileName) {
		return nil
	}
	return c
}

// findConflict looks for a waiting file that is much older than one before it, and does not clearly follow that one.
func findConflict(files []*rank) *conflict {
	var newest *rank          // the last modified of the waiting files so far
	var newestUnordered *rank // the last modified of those that the current file does not clearly follow
	for i, r := range files {
		if i > 0 && !r.staysAfter(files[i-1]) {
			newestUnordered = newest
		}
		if r.isBegun || r.isEmpty || r.modified.IsZero() {
			continue
		}
		if newestUnordered != nil && newestUnordered.modified.Sub(r.modified) > timeTolerance {
			return &conflict{newestUnordered, r}
		}
		if newest == nil || r.modified.After(newest.modified) {
			newest = r
		}
	}
	return nil
}
