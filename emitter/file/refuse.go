package file

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/filetree"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/sorting"
)

// refuseRotated fails if a new file looks like a rotated copy of another file. That is the case if it repeats the
// records of a file that is gone, has been replaced, or has a related name. It also fails if a new file cannot be
// decompressed.
func (e *Emitter) refuseRotated(ctx context.Context, starts []batch.Position) error {
	if len(starts) == 0 || e.source.rotation != refuseRotation {
		return nil
	}
	_ = e.takeReadErr() // only a failure during the comparisons matters
	for _, p := range starts {
		if err := e.recallRepeated(ctx, resolve(e.dir, p.Topic), false); err != nil {
			return err
		}
	}
	byStem, listed := map[string][]*generation{}, map[batch.Partition]bool{}
	var replaced []*generation
	for _, g := range e.unsortedGenerations() {
		if g.gone {
			replaced = append(replaced, g)
			continue
		}
		byStem[stem(g.id.Topic)] = append(byStem[stem(g.id.Topic)], g)
		listed[g.id] = true
		if g.mark.bytes == 0 {
			continue
		}
		info, err := e.source.tree.Stat(g.path)
		if err != nil || g.info != nil && (!filetree.Same(info, g.info) || info.Size() < g.info.Size()) {
			replaced = append(replaced, g)
		}
	}
	earlier := newPrefixIndex(replaced, (*generation).position)
	moved := e.source.byVersion(replaced)
	for _, p := range starts {
		if !listed[p.Partition] {
			g := &generation{id: p.Partition, location: location{p.Topic, resolve(e.dir, p.Topic)}}
			byStem[stem(p.Topic)] = append(byStem[stem(p.Topic)], g)
		}
	}
	for _, p := range slices.Backward(starts) { // of two equal files, the error is about the one with the longer name
		var related []*generation
		for _, s := range originalStems(p.Topic) {
			related = append(related, byStem[s]...)
		}
		related = slices.DeleteFunc(related, func(g *generation) bool { return g.id == p.Partition })
		sorting.Sort(related, (*generation).compare)
		at := location{p.Topic, resolve(e.dir, p.Topic)}
		err := e.source.checkCompression(p.Topic)
		if g := cmp.Or(moved[e.source.versionAt(at.path)], e.source.repeated(ctx, at, earlier, related)); g != nil {
			err = phrase.NewError(batch.Permanent, batch.CodeFileChanged, "open",
				fmt.Errorf("this new file starts with the records of %q, which would be counted twice", g.id.Topic),
				e.source.remedyForRepeat())
		}
		if err != nil {
			return at.located("open", p.Partition, batch.NoOffset, err)
		}
	}
	return cmp.Or(context.Cause(ctx), e.takeReadErr())
}

func (r *reading) remedyForRepeat() phrase.Phrase {
	if r.inBucket {
		return phrase.Of("move the object away; %s if its records are new", phrase.Set(rotateOff))
	}
	return phrase.Of("%s to follow rotated files, or move the file away; %s if its records are new",
		phrase.Set(rotateOn), phrase.Set(rotateOff))
}

// repeated returns the generation whose records a new file repeats, or nil. Either the new file starts with everything
// that was read from the generation, or it is a copy of the beginning of a related file.
func (r *reading) repeated(ctx context.Context, at location, replaced prefixIndex, related []*generation) *generation {
	isIrrelevant := func(g *generation) bool { // nothing was read from it, or it was removed from the source's paths
		return g.mark.bytes == 0 || g.gone && !r.matches(g.id.Topic)
	}
	for _, x := range []prefixIndex{replaced, newPrefixIndex(related, (*generation).position)} {
		same, _ := r.startsWith(ctx, at.path, x)
		same = slices.DeleteFunc(same, isIrrelevant)
		if len(same) > 0 {
			return slices.MinFunc(same, (*generation).compare)
		}
	}
	sniffing := *r
	sniffing.sniff = true
	for _, g := range related {
		peer := uncompressed(at.name) == at.name && stem(at.name) == stem(g.id.Topic) // as part.aa and part.ab
		if !peer && sniffing.isPrefix(ctx, at.path, g.path) {
			if form, _, _ := sniffing.begin(ctx, at.path); form != nil { // a file without records repeats none
				return g
			}
		}
	}
	return nil
}

// checkCompression fails if the name of a file says that it is compressed in a way that the source does not read.
func (r *reading) checkCompression(name string) error {
	ext := path.Ext(name)
	known := compressionByExtension[strings.ToLower(ext)]
	switch {
	case r.container != nil || r.format.Compression != "":
	case isForeignCompression(ext):
		return configuration(fmt.Errorf("%s files cannot be decompressed", ext),
			"decompress the file or move it away, and compress rotated files with gzip or zstd")
	case known != "" && !r.sniff && r.compressionOf(name, nil) == "":
		return misconfigured(fmt.Errorf("%s files are not decompressed for this decoder", ext),
			phrase.Of("%s, or %s if it is a rotated log", phrase.Set(compressionSetting(known)), rotateOn))
	}
	return nil
}

// refuseSkipped checks a file whose name merely resembles that of a log. It fails if the file may hold a generation
// that was never read, because the log has been rotated and the file is newer than the last generation. others are the
// files that hold the log's generations.
func (s *search) refuseSkipped(ctx context.Context, file *logFile, others []*logFile) error {
	var last *generation
	for _, g := range s.all {
		if g.id.Topic == file.like {
			last = g
		}
	}
	if last == nil {
		return nil
	}
	var newer bool
	switch home := s.home[last]; {
	case home == nil:
		newer = last.info == nil || file.info.ModTime().After(last.info.ModTime())
	case home.name == file.like: // it has not been rotated
	case datedInfix.MatchString(home.log) && datedInfix.MatchString(file.log):
		newer = file.log > home.log // compression may have changed the times
	default:
		newer = file.info.ModTime().After(home.info.ModTime())
	}
	if !newer || s.isCopy(ctx, file, others) {
		return nil
	}
	return batch.NewError(batch.Permanent, batch.CodeFileChanged, "open",
		errors.New("the log was rotated, and this newer file may hold lines of it that have not been read"),
		"add the file to paths if it is a rotated log, as with a pattern such as app*.log; otherwise move it away")
}
