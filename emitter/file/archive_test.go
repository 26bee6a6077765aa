package file

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/cespare/xxhash/v2"
	"pgregory.net/rapid"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/internal/client/archive"
	"github.com/tridentd/tridentd/txstate"
)

// memoryArchive plays the engine's part.
type memoryArchive struct {
	source archive.Source

	mu      sync.Mutex
	entries map[batch.Partition]archive.Entry
	hits    int // the calls of Archived that have found a position
}

func (a *memoryArchive) Archived(_ context.Context, p batch.Partition) (txstate.SavedPosition, bool, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	e, found := a.entries[p]
	if found {
		a.hits++
	}
	return e.SavedPosition, found, nil
}

func (a *memoryArchive) LastArchived(_ context.Context, _, topic string) (last txstate.SavedPosition, found bool, _ error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for p, e := range a.entries {
		if p.Topic == topic && p.Number >= last.Number {
			last, found = e.SavedPosition, true
		}
	}
	return last, found, nil
}

func (a *memoryArchive) NextArchived(
	_ context.Context, _, from string,
) (next txstate.SavedPosition, found bool, _ error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for p, e := range a.entries {
		if p.Topic >= from && (!found || p.Compare(next.Partition) < 0) {
			next, found = e.SavedPosition, true
		}
	}
	return next, found, nil
}

func (a *memoryArchive) OpenIndex(context.Context, string) (archive.Index, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	x := &memoryIndex{owners: map[string][]batch.Partition{}}
	for p, e := range a.entries {
		for _, tag := range e.Tags {
			x.owners[tag] = append(x.owners[tag], p)
		}
	}
	return x, nil
}

type memoryIndex struct {
	owners map[string][]batch.Partition
	seeks  int
}

func (x *memoryIndex) Next(from string) (next string, found bool) {
	x.seeks++
	for tag := range x.owners {
		if tag >= from && (!found || tag < next) {
			next, found = tag, true
		}
	}
	return next, found
}

func (x *memoryIndex) Tagged(tag string) []batch.Partition { return x.owners[tag] }
func (x *memoryIndex) Close() error                        { return nil }

// begin opens an emitter with the archive.
func (a *memoryArchive) begin(t *testing.T, em *Emitter, saved map[batch.Partition]batch.Position) (*run, error) {
	link := archive.Link{Reader: func() archive.Reader { return a }, Attach: func(s archive.Source) { a.source = s }}
	em.attachArchive(archive.NewContext(t.Context(), link))
	return begin(t, em, saved)
}

// shed waits for the emitter's request, archives what it offers, and waits until it has forgotten those files.
func (a *memoryArchive) shed(r *run) {
	r.until("request to archive", a.source.Due)
	gone := a.source.Gone()
	a.mu.Lock()
	for _, p := range gone {
		a.entries[p] = archive.Entry{SavedPosition: txstate.AdmittedAt(r.at[p]), Tags: a.source.Tags(r.at[p])}
		delete(r.at, p)
	}
	a.mu.Unlock()
	a.source.Forget(gone)
	r.until("shorter list of partitions", func() bool {
		r.em.mu.Lock()
		defer r.em.mu.Unlock()
		return !slices.ContainsFunc(gone, func(p batch.Partition) bool { return r.em.parts[p] != nil })
	})
}

// archivedSpool reads and deletes many files, and archives them after a restart. upload-N has the line "line N".
func archivedSpool(t *testing.T, source Source) (logDir, *memoryArchive, *run) {
	return archivedWithBanner(t, source, "")
}

// archivedWithBanner is archivedSpool with the same text at the beginning of each file.
func archivedWithBanner(t *testing.T, source Source, banner string) (logDir, *memoryArchive, *run) {
	d := logDir{t, t.TempDir()}
	var names []string
	for i := range maxKeptDeleted + 1 {
		names = append(names, fmt.Sprint("upload-", i))
		put(t, d.path(names[i]), banner+fmt.Sprintln("line", i))
	}
	r := mustBegin(t, openSource(t, d.dir, source, emitter.Lines), nil)
	r.drain()
	r.close()
	for _, name := range names {
		d.must(os.Remove(d.path(name)))
	}
	a := &memoryArchive{entries: map[batch.Partition]archive.Entry{}}
	r, err := a.begin(t, openSource(t, d.dir, source, emitter.Lines), r.at)
	d.must(err)
	a.shed(r)
	return d, a, r
}

func (d logDir) deliver(name, text string) {
	d.must(os.WriteFile(d.path(".copy"), []byte(text), 0o644))
	d.rename(".copy", name)
}

func TestArchivedFileResumesIfItReturns(t *testing.T) {
	for name, source := range map[string]Source{
		"default": Paths("*"), "ordered": Paths("*").OrderByName(),
		"rotation": Paths("*").Rotate(true), "no rotation": Paths("*").Rotate(false),
	} {
		t.Run(name, func(t *testing.T) {
			d, a, r := archivedSpool(t, source)
			d.deliver("upload-7", "line 7\nwhile running\n")
			r.expect("while running")
			r.close()

			d.deliver("upload-8", "line 8\nwhile stopped\n")
			r, err := a.begin(t, openSource(t, d.dir, source, emitter.Lines), r.at)
			d.must(err)
			defer r.close()
			r.expect("while stopped")
		})
	}
}

func TestArchivedFileIsRecognizedUnderAnotherName(t *testing.T) {
	for name, text := range map[string]string{"again": "line 7\nmore\n", "again.gz": compress("gzip", "line 7\nmore\n")} {
		d, a, r := archivedSpool(t, Paths("*"))
		d.deliver(name, text)
		r.until("error", func() bool { return r.em.Err() != nil || len(r.em.Discovered()) > 0 })
		wantError(t, r.em.Err(), batch.CodeFileChanged, "counted twice", "upload-7")
		r.close()

		_, err := a.begin(t, open(t, d.dir, emitter.Lines, "*"), r.at)
		wantError(t, err, batch.CodeFileChanged, "counted twice", "upload-7")

		d, _, r = archivedSpool(t, Paths("*").Rotate(true))
		d.deliver(name, text)
		r.expect("more")
		r.close()
	}
}

func TestArchivedNameWithOtherContent(t *testing.T) {
	d, _, r := archivedSpool(t, Paths("*"))
	d.deliver("upload-7", "something else\n")
	r.until("error", func() bool { return r.em.Err() != nil || len(r.em.Discovered()) > 0 })
	wantError(t, r.em.Err(), batch.CodeFileChanged, "upload-7")
	r.close()

	d, _, r = archivedSpool(t, Paths("*").Rotate(true))
	defer r.close()
	d.deliver("upload-7", "something else\n")
	if got := r.expect("something else")[0].Partition; got.Topic != "upload-7" || got.Number != 1 {
		t.Errorf("the next generation is %v", got)
	}
}

func TestTagsFindExactlyTheFilesThatANewOneRepeats(outer *testing.T) {
	source := Paths("*").reading(emitter.Lines)
	path := outer.TempDir() + "/new"
	rapid.Check(outer, func(t *rapid.T) {
		texts := rapid.StringOfN(rapid.SampledFrom([]rune("ab\r\n\n")), 1, 6, -1)
		text := texts.Draw(t, "new file") + texts.Draw(t, "rest")
		put(outer, path, text)
		index := &memoryIndex{owners: map[string][]batch.Partition{}}
		var want []batch.Partition
		for i, old := range rapid.SliceOfN(texts, 0, 40).Draw(t, "deleted files") {
			id := identity{at: fingerprint{int64(len(old)), xxhash.Sum64String(old)}}
			id.syntax = rapid.SampledFrom([]syntax{jsonLines, jsonArray}).Draw(t, "syntax")
			p := batch.Partition{Number: int32(i)}
			for _, tag := range source.tagsOf(batch.Position{Identity: id.String()}) {
				index.owners[tag] = append(index.owners[tag], p)
			}
			rest, repeats := strings.CutPrefix(text, old)
			endsLine := rest == "" || strings.ContainsAny(old[len(old)-1:]+rest[:1], "\r\n")
			if repeats && (endsLine || id.syntax == jsonArray) {
				want = append(want, p)
			}
		}
		got, err := source.findTagged(outer.Context(), path, index, false)
		slices.SortFunc(got, batch.Partition.Compare)
		if err != nil || !slices.Equal(got, want) {
			t.Fatalf("found %v, %v; want %v", got, err, want)
		}
	})
}

func TestSeeksForANewFileAreBoundedByItsLines(t *testing.T) {
	source := Paths("*").reading(emitter.Lines)
	index := &memoryIndex{owners: map[string][]batch.Partition{}}
	for size := range int64(2000) {
		index.owners[tag{tagKind{byLine: true}, fingerprint{size + 1, 1}}.encode()] = []batch.Partition{part("old")}
	}
	const lines = 10
	path := t.TempDir() + "/new"
	put(t, path, strings.Repeat(strings.Repeat("x", 99)+"\n", lines))
	got, err := source.findTagged(t.Context(), path, index, false)
	if err != nil || len(got) > 0 || index.seeks > 2*lines+2 {
		t.Errorf("found %v, %v, with %d seeks", got, err, index.seeks)
	}
}

func TestOneDeletedFileOfASinkStaysInMemory(t *testing.T) {
	em := open(t, t.TempDir(), emitter.Lines, "out")
	name := func(txid int) string { return fmt.Sprintf("out/day=%d/orders-%020d.jsonl", txid, txid) }
	for txid := range 3 {
		if err := em.restore(batch.Position{Partition: part(name(txid)), Next: 1}); err != nil {
			t.Fatal(err)
		}
	}
	if got, want := em.toArchive(), []batch.Partition{part(name(1)), part(name(2))}; !slices.Equal(got, want) {
		t.Errorf("%v are to be archived, want %v", got, want)
	}
}

func TestOverwriteOfArchivedFilesIsRefused(t *testing.T) {
	for name, c := range map[string]struct {
		archived, kept, added string
		stops                 bool
	}{
		"a partition":              {"t/d=1/a", "t/d=2/a", "t/d=1/part-0", true},
		"the table":                {"t/d=1/a", "", "t/d=2/part-0", true},
		"a later marker":           {"t/d=1/a", "t/d=2/a", "t/d=1/c t/_SUCCESS", true},
		"after an empty file":      {"t/d=1/empty t/d=1/z", "t/d=2/a", "t/d=1/part-0", true},
		"after a subdirectory":     {"t/sub/a t/z", "", "t/part-0", true},
		"the oldest file":          {"t/d=1/a", "t/d=1/b", "t/d=1/part-0", false},
		"a partition of like name": {"t/d=10/a", "t/d=2/a", "t/d=1/part-0", false},
		"only an empty file":       {"t/d=1/empty", "t/d=2/a", "t/d=1/part-0", false},
		"only a subdirectory":      {"t/sub/a", "", "t/part-0", false},
		"files of no job":          {"t/d=1/a", "t/d=2/a", "t/d=1/c", false},
	} {
		t.Run(name, func(t *testing.T) {
			d := logDir{t, t.TempDir()}
			create := func(name string) {
				d.must(os.MkdirAll(filepath.Dir(d.path(name)), 0o755))
				d.deliver(name, name+"\n")
			}
			d.must(os.Mkdir(d.path("t"), 0o755))
			a := &memoryArchive{entries: map[batch.Partition]archive.Entry{}}
			for name := range strings.FieldsSeq(c.archived) {
				at := batch.Position{Partition: part(name), Next: 1}
				if filepath.Base(name) == "empty" {
					at.Next = 0
				}
				a.entries[at.Partition] = archive.Entry{SavedPosition: txstate.AdmittedAt(at)}
			}
			saved := map[batch.Partition]batch.Position{}
			for name := range strings.FieldsSeq(c.kept) {
				create(name)
				saved[part(name)] = batch.Position{Partition: part(name), Next: 1}
			}
			r, err := a.begin(t, open(t, d.dir, emitter.Lines, "t"), saved)
			d.must(err)
			for name := range strings.FieldsSeq(c.added) {
				create(name)
				r.em.pollOnce()
			}
			running := r.em.Err()
			r.close()
			r, resumed := a.begin(t, open(t, d.dir, emitter.Lines, "t"), saved)
			if resumed == nil {
				r.close()
			}
			if !isOverwrite(running, c.stops) || !isOverwrite(resumed, c.stops) {
				t.Errorf("%v in a run and %v between two, want a stop: %v", running, resumed, c.stops)
			}
		})
	}
}

func TestSharedBannerRecallsNoArchivedLog(t *testing.T) {
	banner := strings.Repeat("#", headBytes)
	d, a, r := archivedWithBanner(t, Paths("*").Rotate(true), banner+"\n")
	defer r.close()
	d.deliver("job", banner+"\nnew\n")
	r.expect(banner, "new")
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.hits > 0 {
		t.Errorf("a new log has recalled %d positions", a.hits)
	}
}

func TestPartialCopyOfAnArchivedLogIsNotRead(t *testing.T) {
	banner := strings.Repeat("#", headBytes) + "\n"
	d, _, r := archivedWithBanner(t, Paths("*").Rotate(true), banner)
	defer r.close()
	d.deliver("copy.1", banner)
	d.deliver("job", "new\n")
	r.expect("new")
	if _, got := r.drain(); len(got) > 0 {
		t.Errorf("%d records of the copy were read", len(got))
	}
}
