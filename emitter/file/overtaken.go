package file

import (
	"fmt"
	"slices"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/base/phrase"
)

// A new file is overtaken if its name says that it belongs before a file of the same path that has been read. Applying it
// would replace newer rows with older ones. Only dates and counters say that: the random names of a spool have no order.

// refuseMisordered fails if the order of the records matters, and a new file is overtaken or the order of the new files
// is unclear. The caller holds e.mu, unless no other goroutine runs yet.
func (e *Emitter) refuseMisordered(added []*rank) error {
	if !e.inOrder || e.source.onArrival || len(added) == 0 {
		return nil
	}
	last := e.findLastRead()
	for _, r := range added {
		read := last.after(r)
		if read == nil {
			continue
		}
		cause := fmt.Errorf("this new file belongs before %q, which has been read, so its rows could replace newer ones", read.text)
		advice := phrase.Of("if files count in the order in which they arrive, %s; otherwise move the file away, or compute "+
			"the results again in the order of the names: %s", phrase.Set(arrivalSetting), cmdline.StartOver)
		return e.errorAbout(r, phrase.NewError(batch.Permanent, batch.CodeFileChanged, "open", cause, advice))
	}
	c := e.source.sortRanks(slices.Clone(added))
	if c == nil {
		return nil
	}
	cause := fmt.Errorf("the order of the files is unclear: this one comes after %q by name, but was modified %s earlier",
		c.firstByName.text, c.firstByName.modified.Sub(c.firstByTime.modified).Round(time.Second))
	advice := phrase.Of("to apply the files in the order of their modification times, %s; to go by their names, %s; "+
		"for any other order, list them as separate paths", phrase.Set(arrivalSetting), phrase.Set(nameOrderSetting))
	return e.errorAbout(c.firstByTime, misconfigured(cause, advice))
}

func (e *Emitter) errorAbout(r *rank, err error) error {
	return location{r.text, resolve(e.dir, r.text)}.located("open", e.partitionOf(r.text), batch.NoOffset, err)
}

// series identifies the files of one path whose names can be compared.
type series struct {
	path int
	name string
}

// lastRead has the last files from which records have been read.
type lastRead struct {
	bySeries map[series]*rank
	byDate   map[int]*rank // the file with the greatest date, by the index of its path
}

func (e *Emitter) findLastRead() lastRead {
	last := lastRead{bySeries: map[series]*rank{}, byDate: map[int]*rank{}}
	for _, f := range e.parts { // order: a maximum is taken
		if f.planned == 0 || f.gone && !e.source.matches(f.name) {
			continue
		}
		r := e.rankOf(f)
		s := series{r.path, r.series}
		if other := last.bySeries[s]; other == nil || r.isLaterInSeries(other) {
			last.bySeries[s] = r
		}
		if other := last.byDate[r.path]; other == nil || r.date > other.date || r.date == other.date && r.text > other.text {
			last.byDate[r.path] = r
		}
	}
	return last
}

// after returns a file that has been read although it belongs after r, or nil.
func (l lastRead) after(r *rank) *rank {
	if read := l.bySeries[series{r.path, r.series}]; read != nil && r.isBefore(read) {
		return read
	}
	read := l.byDate[r.path]
	if read != nil && r.compareDates(&read.fileName) < 0 && !r.sharesSeriesAndDay(&read.fileName) {
		return read
	}
	return nil
}

// needsModTime reports whether the name has a date or an age that only the modification time can confirm.
func (r *rank) needsModTime() bool { return r.endsInYear || r.log != "" && r.date == "" }

func (r *rank) isLaterInSeries(other *rank) bool {
	if r.needsModTime() && !r.modified.Equal(other.modified) {
		return r.modified.After(other.modified)
	}
	return r.key > other.key
}

// isBefore reports whether r clearly belongs before another file of its series.
func (r *rank) isBefore(other *rank) bool {
	isOlder := !r.isEmpty && other.modified.Sub(r.modified) > timeTolerance
	isNamedLater := r.key > other.key && r.follows(&other.fileName)
	switch {
	case r.needsModTime() && isOlder && !isNamedLater:
		return true
	case r.key >= other.key:
		return false
	case r.compareDates(&other.fileName) != 0:
		return r.date < other.date
	case r.isPartOfJob():
		return false
	}
	a, b := onlyDifference(uncompressed(r.text), uncompressed(other.text))
	if r.id != other.id { // even a short number in an id may be random
		return isJustBelow(a, b)
	}
	return countsUpTo(a, b)
}
