package file

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"

	"github.com/tridentd/tridentd/batch"
)

// A source that follows rotation has a partition for each generation of a log. A generation is identified by
// fingerprints of its content, and is read from whichever file has that content now. A file that continues no
// generation, and is not a copy of one, starts a new generation.

// occasion says when files are examined.
type occasion uint8

const (
	firstStart occasion = iota
	laterStart
	whileRunning // at a poll
	whenNotified
)

func (o occasion) running() bool { return o == whileRunning || o == whenNotified }

// logFile is a file that may hold a generation.
type logFile struct {
	found
	logName
	owner *generation

	heads []*generation // the generations whose first records match the start of the file
	holds []*generation // those heads for which the file contains everything that was read
	size  int64         // the size of the content, measured up to the furthest position of heads
}

// search is one attempt to assign files to generations. It changes nothing.
type search struct {
	*reading
	source string
	when   occasion
	files  []*logFile // by log, oldest first
	all    []*generation
	home   map[*generation]*logFile
	before []os.FileInfo // the rotated files that were passed over at the first start

	unsettled bool                   // a compressed file may still be growing
	born      []birth                // oldest first
	ignored   map[string]os.FileInfo // by path: the files that need no second look unless they change
}

// birth is a file that starts a new generation.
type birth struct {
	file *logFile
	form *identity
}

// followAtStart assigns files to generations, and tries again if a rotation gets in the way.
func (e *Emitter) followAtStart(ctx context.Context, first bool) error {
	const attempts = 10
	when := laterStart
	if first {
		when = firstStart
	}
	for range attempts {
		files, err := e.expand()
		if err != nil {
			return err
		}
		if done, err := e.follow(ctx, e.withRotated(files), when); done || err != nil {
			return err
		}
	}
	return errors.New("the files keep being rotated")
}

// follow assigns files to generations. done is false if the files changed meanwhile, so that nothing was assigned.
func (e *Emitter) follow(ctx context.Context, files []found, when occasion) (done bool, err error) {
	s := &search{reading: e.source, source: e.id, when: when, before: e.history, all: e.generations(), home: map[*generation]*logFile{}}
	for _, file := range files {
		name := parseLogName(file.name)
		if file.kin == rotatedSibling { // it may be in another directory
			name.log = file.like
		}
		s.files = append(s.files, &logFile{found: file, logName: name})
	}
	slices.SortStableFunc(s.files, func(a, b *logFile) int { return cmp.Or(cmp.Compare(a.log, b.log), a.compareAge(b.logName)) })
	s.assignByInode()
	if !e.unsettled && when.running() && s.explainsAll(e.seen) {
		return true, e.apply(ctx, s)
	}
	s.holdBackGrowing(e.seen)
	if when == whenNotified && (e.unsettled || s.unsettled) { // only two polls show that a file has stopped growing
		return false, nil
	}
	if err := e.recallGenerations(ctx, s.files); err != nil {
		return false, err
	}
	s.include(e.generations())
	s.assignByContent(ctx)
	if e.findOldDirs(ctx, s) {
		if files, err = e.expand(); err != nil {
			return false, err
		}
		return e.follow(ctx, e.withRotated(files), when)
	}
	err = s.findBirths(ctx)
	if ctx.Err() != nil || !s.isStillValid(e) {
		return false, context.Cause(ctx)
	}
	if err = cmp.Or(err, e.refuseMissing(s)); err != nil {
		return false, err
	}
	e.findDoubts(s)
	e.seen, e.unsettled = s.ignored, s.unsettled
	for _, file := range s.files {
		if when == firstStart && file.kin == rotatedSibling {
			e.history = append(e.history, file.info)
		}
	}
	return true, e.apply(ctx, s)
}

func (s *search) assign(g *generation, file *logFile) { s.home[g], file.owner = file, g }

// include adds the generations that the search lacks. now has all of them, in order.
func (s *search) include(now []*generation) {
	for i, g := range now {
		if at, found := slices.BinarySearchFunc(s.all, g, (*generation).compare); found {
			now[i] = s.all[at]
		}
	}
	s.all = now
}

// assignByInode assigns each generation to the file that held it before, unless that file has shrunk. A file that has
// been renamed must be otherwise unchanged.
func (s *search) assignByInode() {
	byPath := make(map[string]*logFile, len(s.files))
	for _, file := range s.files {
		byPath[file.path] = file
	}
	for _, g := range s.all {
		if g.gone || g.lost || g.info == nil {
			continue
		}
		same := func(file *logFile) bool {
			return file != nil && file.owner == nil && os.SameFile(file.info, g.info) && file.info.Size() >= g.info.Size()
		}
		if file := byPath[g.path]; same(file) {
			s.assign(g, file)
		} else if i := slices.IndexFunc(s.files, same); i >= 0 && unchanged(s.files[i].info, g.info) {
			s.assign(g, s.files[i])
		}
	}
}

// explainsAll reports whether every generation has its file, and every other file is as it was at the last search.
func (s *search) explainsAll(seen map[string]os.FileInfo) bool {
	return !slices.ContainsFunc(s.all, func(g *generation) bool { return !g.gone && s.home[g] == nil }) &&
		!slices.ContainsFunc(s.files, func(f *logFile) bool { return f.owner == nil && !unchanged(f.info, seen[f.path]) })
}

// holdBackGrowing leaves out the compressed files that may still be growing.
func (s *search) holdBackGrowing(seen map[string]os.FileInfo) {
	s.ignored = map[string]os.FileInfo{}
	s.files = slices.DeleteFunc(s.files, func(file *logFile) bool {
		if !s.when.running() || file.owner != nil || unchanged(file.info, seen[file.path]) || !s.writtenWhole(file.path) {
			return false
		}
		s.ignored[file.path], s.unsettled = file.info, true
		return true
	})
}

// assignByContent finds files for the generations that have none.
func (s *search) assignByContent(ctx context.Context) {
	beginnings := newPrefixIndex(s.all, (*generation).beginning)
	examine := func(file *logFile) {
		file.heads, _ = s.startsWith(ctx, file.path, beginnings)
		file.holds, file.size = s.startsWith(ctx, file.path, newPrefixIndex(file.heads, (*generation).position))
	}
	var doubted []*generation
	for _, file := range s.files {
		if file.owner == nil {
			examine(file)
			doubted = append(doubted, file.heads...)
		}
	}
	// If a generation has been copied, its original file may have been truncated and refilled, so check its content
	// too.
	for _, g := range doubted {
		if file := s.home[g]; file != nil {
			file.owner, s.home[g] = nil, nil
			examine(file)
		}
	}
	longestFirst := slices.SortedStableFunc(slices.Values(s.all), func(a, b *generation) int {
		return cmp.Or(cmp.Compare(b.position().bytes, a.position().bytes), cmp.Compare(a.id.Number, b.id.Number))
	})
	for _, g := range longestFirst {
		if s.home[g] == nil {
			if file := s.choose(ctx, g); file != nil {
				s.assign(g, file)
			}
		}
	}
}

// choose returns the file that continues a generation, or nil.
func (s *search) choose(ctx context.Context, g *generation) *logFile {
	var candidates []*logFile
	for _, file := range s.files {
		// A position without a fingerprint can be matched only by name.
		if file.owner == nil && (slices.Contains(file.holds, g) || g.position().bytes == 0 && file.name == g.id.Topic) {
			candidates = append(candidates, file)
		}
	}
	if len(candidates) == 0 {
		return nil
	}
	// Several files can start with the same lines, such as a banner. Narrow the candidates down by applying one
	// preference after another, and skip any preference that none of them meets.
	prefer := func(good func(*logFile) bool) {
		if slices.ContainsFunc(candidates, good) {
			candidates = slices.DeleteFunc(candidates, func(file *logFile) bool { return !good(file) })
		}
	}
	prefer(func(file *logFile) bool { return file.log == parseLogName(g.id.Topic).log })
	for _, other := range s.all {
		switch before := s.home[other]; {
		case other.id.Topic != g.id.Topic:
		case other.id.Number > g.id.Number:
			candidates = slices.DeleteFunc(candidates, func(file *logFile) bool { return file.name == g.id.Topic })
		case before != nil:
			prefer(func(file *logFile) bool { return file.compareAge(before.logName) > 0 })
		}
	}
	var best *logFile
	for _, file := range candidates {
		if best == nil || s.isPrefix(ctx, best.path, file.path) {
			best = file
		}
	}
	return best
}

// findBirths finds the files that start new generations.
func (s *search) findBirths(ctx context.Context) error {
	byLog := map[string][]*logFile{} // the files that hold a generation
	known := map[string]bool{}       // the logs that have had one
	for _, g := range s.all {
		log := parseLogName(g.id.Topic).log
		known[log] = true
		if s.home[g] != nil {
			byLog[log] = append(byLog[log], s.home[g])
		}
	}
	for _, file := range slices.Backward(s.files) { // an original comes before its copies
		if file.owner != nil {
			continue
		}
		s.ignored[file.path] = file.info
		others := byLog[file.log]
		if file.info.Size() == 0 || s.isHistory(file, others, known[file.log]) {
			continue
		}
		if file.kin == similarName {
			if err := s.refuseSkipped(ctx, file, byLog[file.like]); err != nil {
				return file.located("open", batch.Partition{Source: s.source, Topic: file.like}, batch.NoOffset, err)
			}
			continue
		}
		if err := s.checkCompression(file.name); err != nil {
			return file.located("open", batch.Partition{Source: s.source, Topic: file.log}, batch.NoOffset, err)
		}
		if s.isCopy(ctx, file, others) {
			continue
		}
		form, waits, err := s.begin(ctx, file.path)
		switch {
		case err != nil && displaced(err):
		case err != nil:
			return file.located("open", batch.Partition{Source: s.source, Topic: file.log}, batch.NoOffset, err)
		case form != nil && (!waits || !s.when.running() || file.rotated()):
			s.born = append(s.born, birth{file, form})
			byLog[file.log] = append(others, file)
		}
	}
	slices.Reverse(s.born)
	if s.unsettled { // an older generation may be in the file that is held back
		s.born = nil
	}
	return nil
}

// isHistory reports whether a file that the paths do not name was rotated before the source first read its log.
func (s *search) isHistory(file *logFile, others []*logFile, known bool) bool {
	if file.kin != rotatedSibling {
		return false
	}
	if !known {
		return s.when == firstStart || s.when.running() && slices.ContainsFunc(s.before, func(info os.FileInfo) bool {
			return !file.info.ModTime().After(info.ModTime())
		})
	}
	older := func(other *logFile) bool {
		return file.compareAge(other.logName) < 0 && !file.info.ModTime().After(other.info.ModTime())
	}
	read := slices.DeleteFunc(slices.Clone(others), func(other *logFile) bool { return other.owner == nil })
	return len(read) > 0 && !slices.ContainsFunc(read, func(other *logFile) bool { return !older(other) })
}

// isCopy reports whether a file contains only the beginning of a known generation. others are the files that hold the
// generations of the same log.
func (s *search) isCopy(ctx context.Context, file *logFile, others []*logFile) bool {
	for _, g := range file.heads {
		switch home := s.home[g]; {
		case home == nil && file.rotated() && file.size < g.position().bytes:
			return true // it was copied before the last lines were written, which were read from the original
		case home != nil && home.log != file.log && slices.Contains(file.holds, g):
			others = append(slices.Clip(others), home)
		}
	}
	return slices.ContainsFunc(others, func(other *logFile) bool {
		// Rotation never copies to the name that is being written.
		return (file.suffix != "" || other.suffix == "" || other.log != file.log) && s.isPrefix(ctx, file.path, other.path)
	})
}

// isStillValid reports whether no file was renamed, replaced or truncated during the search.
func (s *search) isStillValid(e *Emitter) bool {
	files, err := e.expand()
	now := map[string]os.FileInfo{}
	for _, file := range e.withRotated(files) {
		now[file.path] = file.info
	}
	for _, file := range s.files {
		if info := now[file.path]; info == nil || !os.SameFile(info, file.info) || info.Size() < file.info.Size() {
			return false
		}
		delete(now, file.path)
	}
	for path := range s.ignored { // order: a set is reduced
		delete(now, path)
	}
	return err == nil && len(now) == 0
}

// apply moves the generations to their files and adds the new ones.
func (e *Emitter) apply(ctx context.Context, s *search) error {
	var back, born []*partition
	e.mu.Lock()
	numbers := map[string]int32{}
	for _, g := range s.all {
		f, file := g.f, s.home[g]
		numbers[g.id.Topic] = g.id.Number + 1
		switch {
		case file == nil && !g.gone && !s.unsettled && s.when != whenNotified:
			e.orphaned(f)
		case file == nil:
		case !f.admitted && g.gone && s.when.running():
			f.location = file.location
			f.found = file.info
			back = append(back, f)
		default:
			moved := g.lost || g.gone || f.path != file.path
			f.location = file.location
			f.found = file.info
			f.gone = false
			if moved && f.admitted {
				f.lost = false
				e.wake(f)
			}
		}
	}
	for _, b := range s.born {
		id := batch.Partition{Source: e.id, Topic: b.file.log, Number: numbers[b.file.log]}
		numbers[id.Topic]++
		f := e.add(id, b.file.location, b.form)
		f.found = b.file.info
		born = append(born, f)
		e.signal()
	}
	e.reportLost(s)
	e.mu.Unlock()
	e.unpin(s)
	for g, file := range s.home { // order: any files may be pinned
		e.pin(g.f, file)
	}
	for i, f := range born {
		e.pin(f, s.born[i].file)
	}
	for _, f := range back {
		if err := e.revive(ctx, f); err != nil {
			return err
		}
	}
	return nil
}

// orphaned handles a generation that no file holds any more. The caller holds e.mu.
func (e *Emitter) orphaned(f *partition) {
	switch {
	case f.open || !f.admitted: // a worker can still read it to its end
	case f.ended || f.lost && f.drained:
		f.ended, f.lost = true, false
		e.vanished(f)
		e.signal()
	case f.lost:
		cause := fmt.Errorf("the log was rotated away after %d records, before it was read to its end", f.next)
		f.gone = true
		f.failed = e.lostLines(f, cause, findRotatedFile)
		e.surface(f)
	}
}
