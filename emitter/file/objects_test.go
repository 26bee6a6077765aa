package file

import (
	"fmt"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/tridentd/tridentd/batch"
	_ "github.com/tridentd/tridentd/connect/blob/files"
	_ "github.com/tridentd/tridentd/connect/blob/s3"
	"github.com/tridentd/tridentd/connect/blob/s3test"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/emitter/emittertest"
	"github.com/tridentd/tridentd/internal/client/ownoutput"
)

// testBucket is a bucket that counts its downloads, and can refuse them.
type testBucket struct {
	*s3test.Server
	t              *testing.T
	downloads      atomic.Int64
	isDown         atomic.Bool
	refusesListing atomic.Pointer[func(prefix string) (status int, code string)]
}

func newBucket(t *testing.T, keysAndContents ...string) *testBucket {
	b := &testBucket{Server: s3test.New(t), t: t}
	for pair := range slices.Chunk(keysAndContents, 2) {
		b.Put(pair[0], pair[1])
	}
	b.Refuse = func(r *http.Request) (int, string) {
		if r.URL.Query().Has("list-type") {
			if refuse := b.refusesListing.Load(); refuse != nil {
				return (*refuse)(r.URL.Query().Get("prefix"))
			}
			return 0, ""
		}
		if b.isDown.Load() {
			return http.StatusServiceUnavailable, "SlowDown"
		}
		b.downloads.Add(1)
		return 0, ""
	}
	return b
}

func (b *testBucket) source(paths ...string) Source {
	s := Source{tuning: quick}
	for _, path := range paths {
		s.globs = append(s.globs, b.Place(s3test.Bucket, path))
	}
	return s
}

func (b *testBucket) emitter(s Source) *Emitter {
	b.t.Helper()
	em, err := s.Open("src", emitter.Lines, emitter.Env{Dir: "/elsewhere", OrderMatters: true})
	if err != nil {
		b.t.Fatal(err)
	}
	return em.(*Emitter)
}

func object(key string) batch.Partition { return part(s3test.Bucket + "/" + key) }

func TestConformanceOfObjects(t *testing.T) {
	const records = 70
	emittertest.Run(t, func(t *testing.T) *emittertest.Source {
		dir := t.TempDir()
		write(t, filepath.Join(dir, "a"), strings.Repeat("some text\n", records))
		write(t, filepath.Join(dir, "b.gz"), strings.Repeat("other text\n", records))
		openBucket := func(t *testing.T) emitter.Emitter {
			return open(t, "", emitter.Lines, "file://"+filepath.ToSlash(dir))
		}
		return &emittertest.Source{Open: openBucket, Partitions: 2, Records: records}
	})
}

// The same paths must select the same files in the same order, on a disk and in a bucket.
func TestObjectsAreSelectedLikeFiles(t *testing.T) {
	b := newBucket(t)
	dir := t.TempDir()
	for _, key := range []string{
		"t/day=1/part-10", "t/day=1/part-9", "t/day=2/part-1", "t/day=2/.part-1.crc", "t/_SUCCESS", "t/_temporary/0/part-3",
		"t-old/part-1", "top.csv", "u/x.csv", "u/y.txt", "u/deep/z.csv",
	} {
		b.Put(key, key+"\n")
		if err := os.MkdirAll(filepath.Join(dir, filepath.Dir(key)), 0o700); err != nil {
			t.Fatal(err)
		}
		put(t, filepath.Join(dir, key), key+"\n")
	}
	b.Put("t/day=3/", "")
	namesOf := func(e *Emitter) (names []string) {
		r := mustBegin(t, e, nil)
		defer r.close()
		e.mu.Lock()
		defer e.mu.Unlock()
		for _, f := range e.sequence {
			names = append(names, strings.TrimPrefix(f.name, s3test.Bucket+"/"))
		}
		return names
	}
	for _, paths := range [][]string{{"t"}, {"t/"}, {"t/*/*"}, {"u/*.csv", "top.csv"}, {"*.csv"}, {"t*/part-[0-9]"}, {"u", "u/x.csv"}} {
		local, err := Source{globs: paths, tuning: quick}.Open("src", emitter.Lines, emitter.Env{Dir: dir, OrderMatters: true})
		if err != nil {
			t.Fatal(err)
		}
		want := namesOf(local.(*Emitter))
		if got := namesOf(b.emitter(b.source(paths...))); len(want) == 0 || !slices.Equal(got, want) {
			t.Errorf("%v: the bucket has %v, and the disk %v", paths, got, want)
		}
	}
}

func TestRefusedBucketPaths(t *testing.T) {
	b := newBucket(t, "delta/_delta_log/0.json", "{}", "delta/day=1/a", "a\n", "d", "text\n", "d/e", "text\n")
	for text, s := range map[string]Source{
		"ftp://":                       Paths("ftp://host/x"),
		"stands among":                 Paths("s3://shop/x", "local.csv"),
		"differ in their":              Paths("s3://shop/x?region=a", "s3://shop/y?region=b"),
		"no bucket name":               Paths("s3:///x"),
		"follow":                       Paths("local.csv").Follow(false),
		"rotate":                       Paths("s3://shop/x").Rotate(true),
		"Delta Lake":                   b.source("delta"),
		"bypasses the table's log":     b.source("delta/day=1/*"),
		"both an object and":           b.source(""),
		"backups/typo does not exist":  b.source("typo"),
		"no object matches backups/n*": b.source("d/e", "n*").Follow(false),
		"there is no bucket":           Paths(b.Place("other", "x/")),
	} {
		em, err := s.Open("src", emitter.Lines, emitter.Env{})
		if err == nil {
			_, err = begin(t, em.(*Emitter), nil)
		}
		if err == nil || !strings.Contains(err.Error(), text) || batch.KindOf(err) != batch.Permanent {
			t.Errorf("%s: %v", text, err)
		}
	}
}

func TestSecretsOfAURLAreNotDescribed(t *testing.T) {
	if got := Paths("azblob://shop/orders/?sig=secret").Describe(); got != "files azblob://shop/orders/" {
		t.Error(got)
	}
}

func TestANewObjectIsFoundWhereverItSorts(t *testing.T) {
	b := newBucket(t, "in/m", "m\n")
	r := mustBegin(t, b.emitter(b.source("in/")), nil)
	defer r.close()
	r.expect("m")
	b.Put("in/a", "a") // an object is complete, even without a line end
	r.expect("a")
}

func TestARestartDownloadsOnlyUnfinishedObjects(t *testing.T) {
	b := newBucket(t, "in/a", `[{"a":1}]`+"\n\n", "in/b", strings.Repeat(`{"b":1}`+"\n", 20))
	source := b.source("in/").Expect(emitter.Content{JSON: true}).(Source)
	r := mustBegin(t, b.emitter(source), nil)
	r.want(object("in/a"), `{"a":1}`)
	r.batchOf(object("in/b"), emitter.Limit{Records: 1})
	r.close()

	r = mustBegin(t, b.emitter(source), maps.Clone(r.at))
	r.expect(slices.Repeat([]string{`{"b":1}`}, 19)...)
	r.close()

	b.downloads.Store(0)
	r = mustBegin(t, b.emitter(source), maps.Clone(r.at))
	defer r.close()
	ends, err := r.em.Ends(t.Context())
	if err != nil || ends[object("in/a")] != 1 || ends[object("in/b")] != 20 || b.downloads.Load() != 0 {
		t.Errorf("ends %v after %d downloads: %v", ends, b.downloads.Load(), err)
	}
}

func TestAReplacedObjectStopsTheRun(t *testing.T) {
	b := newBucket(t, "in/a", "1\n")
	r := mustBegin(t, b.emitter(b.source("in/")), nil)
	r.expect("1")
	b.Put("in/a", "1\n2\n") // a file on a disk may grow like this
	r.until("failure", func() bool { return r.em.Err() != nil })
	wantError(t, r.em.Err(), batch.CodeFileChanged, "has been replaced")
	r.close()

	_, err := begin(t, b.emitter(b.source("in/")), r.at)
	wantError(t, err, batch.CodeFileChanged, "has been replaced")
}

func TestAReplayNeedsTheSameObject(t *testing.T) {
	b := newBucket(t, "in/a", "1\n")
	r := mustBegin(t, b.emitter(b.source("in/")), nil)
	var recorded batch.Range
	r.until("range", func() (ok bool) {
		recorded, ok = r.em.Plan(object("in/a"), 0, emitter.Limit{})
		return ok
	})
	r.close()
	replay := func() error {
		e := b.emitter(b.source("in/"))
		defer e.Close(t.Context())
		if _, err := e.Open(t.Context(), nil, false); err != nil {
			t.Fatal(err)
		}
		return e.Read(t.Context(), recorded, func(*batch.Chunk) error { return nil })
	}
	if err := replay(); err != nil {
		t.Fatal(err)
	}
	b.Put("in/a", "1\n2\n")
	wantError(t, replay(), batch.CodeUnreplayable, "has been replaced")
	b.Delete("in/a")
	wantError(t, replay(), batch.CodeUnreplayable, "in/a")
}

func TestAnOutageDelaysAnObject(t *testing.T) {
	b := newBucket(t, "in/a", "1\n")
	b.isDown.Store(true)
	r := mustBegin(t, b.emitter(b.source("in/").Follow(false)), nil)
	defer r.close()
	r.until("reported outage", func() bool { return r.em.Status()[0].Err != nil })
	b.Put("in/a", "2\n") // nothing has been read from the first version
	b.isDown.Store(false)
	r.expect("2")
}

func TestAFailedListingRemovesNoObject(t *testing.T) {
	b := newBucket(t, "in/a", "1\n")
	r := mustBegin(t, b.emitter(b.source("in/")), nil)
	defer r.close()
	r.expect("1")
	b.refusesListing.Store(new(func(string) (int, string) { return http.StatusForbidden, "AccessDenied" }))
	r.until("reported failure", func() bool { return r.em.Status()[0].Err != nil })
	r.em.mu.Lock()
	defer r.em.mu.Unlock()
	if r.em.parts[object("in/a")].gone {
		t.Error("the object counts as deleted")
	}
}

func TestCredentialsMayCoverOnlyThePrefix(t *testing.T) {
	b := newBucket(t, "lake/in/day=1/a", "1\n")
	b.refusesListing.Store(new(func(prefix string) (int, string) {
		if strings.HasPrefix(prefix, "lake/in/day=") {
			return 0, ""
		}
		return http.StatusForbidden, "AccessDenied"
	}))
	r := mustBegin(t, b.emitter(b.source("lake/in/day=*/*")), nil)
	defer r.close()
	r.expect("1")
}

func TestAFailedDownloadHidesNoRenamedObject(t *testing.T) {
	b := newBucket(t, "in/a", "1\n")
	r := mustBegin(t, b.emitter(b.source("in/")), nil)
	r.expect("1")
	r.close()
	b.Delete("in/a")
	b.Put("in/b", "1\n2\n")
	b.isDown.Store(true)
	if _, err := begin(t, b.emitter(b.source("in/")), maps.Clone(r.at)); err == nil || batch.KindOf(err) == batch.Permanent {
		t.Errorf("during the outage: %v", err)
	}
	b.isDown.Store(false)
	_, err := begin(t, b.emitter(b.source("in/")), r.at)
	wantError(t, err, batch.CodeFileChanged, "counted twice")
}

func TestALinkInADirectoryBucketIsReadWhole(t *testing.T) {
	dir := t.TempDir()
	target := filepath.Join(t.TempDir(), "target")
	put(t, target, "1\n2\n")
	if err := os.Symlink(target, filepath.Join(dir, "a")); err != nil {
		t.Fatal(err)
	}
	r := mustBegin(t, open(t, "", emitter.Lines, "file://"+filepath.ToSlash(dir)), nil)
	defer r.close()
	r.expect("1", "2")
}

func TestAFiniteSourceReadsTheObjectsOfItsFirstStart(t *testing.T) {
	b := newBucket(t, "in/1", "1\n", "in/2", "2\n", "more/4", "4\n")
	r := mustBegin(t, b.emitter(b.source("in/").Follow(false)), nil)
	r.want(object("in/1"), "1")
	if all := r.em.Status(); !all[0].Dormant || all[1].Dormant {
		t.Errorf("only the finished object may be dormant: %+v", all)
	}
	r.close()

	b.Put("in/3", "3\n")
	r = mustBegin(t, b.emitter(b.source("in/", "more/").Follow(false)), r.at)
	defer r.close()
	r.expect("2", "4")
	ends, err := r.em.Ends(t.Context())
	if _, hasLater := ends[object("in/3")]; err != nil || hasLater {
		t.Errorf("ends %v, %v", ends, err)
	}
}

func TestListingsOfAnIdleSourceAreBounded(t *testing.T) {
	dir := t.TempDir()
	for i := range 6500 {
		put(t, filepath.Join(dir, fmt.Sprint(i)), "")
	}
	pollsUntilListing := func(s Source) (polls int) {
		em, err := s.Open("src", emitter.Lines, emitter.Env{})
		if err != nil {
			t.Fatal(err)
		}
		e := em.(*Emitter)
		defer e.Close(t.Context())
		if err := e.relist(t.Context()); err != nil {
			t.Fatal(err)
		}
		for polls = 1; !e.tickListing() && polls < 100; {
			polls++
		}
		return polls
	}
	url := "file://" + filepath.ToSlash(dir)
	for want, s := range map[int]Source{minListingPolls: Paths(url + "/10*"), 7: Paths(url + "/"), 100: Paths(url).Follow(false)} {
		if got := pollsUntilListing(s); got != want {
			t.Errorf("%s is listed after %d polls, want %d", s.Describe(), got, want)
		}
	}
}

func TestASourceSkipsThePipelinesOwnObjects(t *testing.T) {
	b := newBucket(t, "data/in", "in\n", "data/out/copy-00000000000000000001.jsonl", "out\n")
	var own ownoutput.Set
	own.Add("p", "copy", ownoutput.InDir(b.Place(s3test.Bucket, "data/out")))
	e := b.emitter(b.source("data/"))
	defer e.Close(t.Context())
	starts, err := e.Open(ownoutput.NewContext(t.Context(), own), nil, true)
	if err != nil || len(starts) != 1 || starts[0].Partition != object("data/in") {
		t.Errorf("%v, %v", starts, err)
	}
}
