package file

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/emitter"
)

var firstModified = time.Date(2026, 3, 2, 9, 0, 0, 0, time.UTC)

// deliver writes files whose only record is their name. Each is modified one step after the one before.
func deliver(t *testing.T, dir string, first time.Time, step time.Duration, names ...string) {
	t.Helper()
	for i, name := range names {
		path := filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			t.Fatal(err)
		}
		put(t, path, name+"\n")
		if err := os.Chtimes(path, time.Time{}, first.Add(time.Duration(i)*step)); err != nil {
			t.Fatal(err)
		}
	}
}

// orderMatters returns an emitter for a pipeline whose results depend on the order. It lists files only on request.
func orderMatters(t *testing.T, dir string, s Source) *Emitter {
	t.Helper()
	s.tuning = quick
	s.poll = 24 * time.Hour
	s.notify = false
	em, err := s.Open("src", emitter.Lines, emitter.Env{Dir: dir, OrderMatters: true})
	if err != nil {
		t.Fatal(err)
	}
	return em.(*Emitter)
}

func TestTheOrderOfWaitingFiles(t *testing.T) {
	const backwards, forwards, together = -time.Hour, time.Hour, -time.Second
	for _, c := range []struct {
		source Source
		step   time.Duration // between the modification times
		want   string
	}{
		{Paths("*"), backwards, "e-8.csv e-9.csv e-10.csv e-11.csv e-100.csv e-1000.csv e-250000.csv"},
		{Paths("*"), backwards, "0000000000.json 0000001234.json 0000567891.json"},
		{Paths("*"), together, "0009 000a 0010 001f 00a0"},
		{Paths("*"), together, "9-10 10-9"},
		{Paths("*"), backwards, "2026-9-30 2026-10-1 2026-10-2 2026-10-10"},
		{Paths("*"), backwards, "full-2026-03-01 changes-2026-03-02 full-2026-03-03"},
		{Paths("*"), together, "20260302-999 20260302-1000 20260302-1060"},
		{Paths("lake/*/*/*"), backwards, "lake/year=2026/month=9/a lake/year=2026/month=10/a"},
		{Paths("2026-01/*"), backwards, "2026-01/b-2026-03-01 2026-01/a-2026-03-02"},
		{Paths("*"), backwards, "app.log.10 app.log.2 app.log.1 app.log"},
		{Paths("*"), backwards, "app.log-20260131 app.log-20260201 app.log"},
		{Paths("*"), backwards, "syslog.2 syslog.1 syslog"},
		{Paths("*"), backwards, "chunk.1 chunk.2 chunk.10"},
		{Paths("*"), forwards, "in.jsonl.2 in.jsonl.1 in.jsonl"},
		{Paths("*.log", "app.log.*"), backwards, "app.log.2 app.log.1 app.log"},
		{Paths("logs/*.log", "old/app.log*").Rotate(true), forwards, "old/app.log.2 old/app.log.1 logs/app.log"},
		{Paths("z*", "b*", "a*").Rotate(true), forwards, "z.log.1 z.log b-9.log b-10.log a"},
		{Paths("export*", "changes/*"), backwards, "export changes/9 changes/10"},
		{Paths("*"), time.Second, "f3a9c1e7.json b81d0c44.json 0a1b2c3d.json c0ffee12.json"},
		{Paths("*"), time.Second, "fa9ce17 b81dc44 ab2cd31"},
		{Paths("*"), time.Second, "tmp.Xa93kQz1Lp tmp.B7yTq0Zr2m"},
		{Paths("*"), forwards, "tmp3920017754 tmp2187340912 tmp87340912"},
		{Paths("*"), together, "01947123-77b0-7c1d-9e55-0a1b2c3d4e5f 0194712a-1f6e-7a09-8c3b-5d6e7f809a1b"},
		{Paths("*"), backwards, "9-f3a9c1e7 10-b81d0c44"},
		{Paths("*"), together, "part-00000-f3a9c1e7 part-00001-f3a9c1e7"},
		{Paths("*"), forwards, "part-00000-f3a9c1e7 part-00001-f3a9c1e7 part-00000-b81d0c44"},
		{Paths("*"), forwards, "2026-03-02-f3a9c1e7 2026-03-02-b81d0c44 2026-03-03-0a1b2c3d"},
		{Paths("*"), together, "a b c"},
		{Paths("*"), backwards, "e-2026030123.json e-2026030301.json e-20260304.json"},
		{Paths("*"), backwards, "e-20260301093000123 e-20260301093000456 e-20260302093000456"},
		{Paths("*"), backwards, "e-20260301_093000123 e-20260301_103000456"},
		{Paths("*"), together, "full-2026-03-01 changes-2026-03-02 manual"},
		{Paths("*"), forwards, "full-2026-03-01 changes-2026-03-02 manual"},
		{Paths("*"), forwards, "a-2026-03-01 manual z-2026-03-02"},
		{Paths("*"), forwards, "full-2026-03-01 f3a9c1e7 changes-2026-03-02 b81d0c44"},
		{Paths("*"), together, "a.log-20260131 b.log-20260131 a.log-20260201 a.log b.log-20260201 b.log"},
		{Paths("*"), backwards, "export-4800 export-5001 export-48213 export-1250007"},
		{Paths("*"), together, "s3export9.json s3export10.json"},
		{Paths("*"), backwards, "k8sExport9.json k8sExport10.json"},
		{Paths("*").OrderByArrival(), forwards, "28-02-2026 01-03-2026 02-03-2026"},
		{Paths("*").OrderByArrival(), backwards, "9 10"},
		{Paths("b*", "a*").OrderByName(), backwards, "a9 a10 b"},
	} {
		for _, found := range []string{"at the start", "while running"} {
			t.Run(c.want+" "+found, func(t *testing.T) {
				dir := t.TempDir()
				want := strings.Fields(c.want)
				if found == "at the start" {
					deliver(t, dir, firstModified, c.step, want...)
				}
				r := mustBegin(t, orderMatters(t, dir, c.source), nil)
				defer r.close()
				if found == "while running" {
					deliver(t, dir, firstModified, c.step, want...)
					r.em.pollOnce()
				}
				r.expect(want...)
			})
		}
	}
}

func TestUnclearNamesStopIfTheirTimesDisagree(t *testing.T) {
	for _, oldestFirst := range []string{
		"28-02-2026.csv 01-03-2026.csv",
		"28022026.csv 01032026.csv",
		"280226.csv 010326.csv",
		"export.csv changes-2026-03-02.csv",
		"12-31-2025.csv 01-01-2026.csv",
		"28-Feb-2026_10-15.csv 01-Mar-2026_11-15.csv",
		"export.csv changes-1.csv",
		"data.csv data.csv.1",
	} {
		dir := filepath.Join(t.TempDir(), "tmp.Xa93kQz1Lp")
		names := strings.Fields(oldestFirst)
		deliver(t, dir, firstModified, timeTolerance+time.Second, names...)
		_, err := begin(t, orderMatters(t, dir, Paths(dir+"/*")), nil)
		wantError(t, err, batch.CodeConfiguration, "order of the files is unclear", names[0], names[1])

		mustBegin(t, openSource(t, dir, Paths(dir+"/*"), emitter.Lines), nil).close() // no result depends on the order
		deliver(t, dir, firstModified, timeTolerance, names...)
		mustBegin(t, orderMatters(t, dir, Paths(dir+"/*")), nil).close()
	}
}

func TestAFileThatArrivesAfterAnother(t *testing.T) {
	for _, c := range []struct {
		read, arrives string
		newer         time.Duration
		stops         bool
	}{
		{"a/10", "a/9", time.Hour, true},
		{"a/9", "a/10", -time.Hour, false},
		{"b/2026-03-02", "a/2026-03-01", -time.Hour, false},
		{"shard2/5", "shard1/5", -time.Hour, false},
		{"a/31-03-2026", "a/01-04-2026", time.Hour, false},
		{"a/01-03-2026", "a/28-02-2026", -time.Hour, true},
		{"a/01-03-2026", "a/02-03-2026", -time.Hour, false},
		{"a/app.log.1", "a/app.log.2", -time.Hour, true},
		{"a/app.log.2", "a/app.log.1", time.Hour, false},
		{"a/f3a9c1e7", "a/b81d0c44", -time.Hour, false},
		{"a/e-2026030301.json", "a/e-2026030123.json", time.Hour, true},
		{"a/e-20260302093000456", "a/e-20260301093000123", time.Hour, true},
		{"a/e-20260302093000456", "a/e-20260302093000123", time.Hour, true},
		{"a/202603029", "a/2026030210", time.Hour, false},
		{"a/changes-2026-03-02", "a/full-2026-03-01", time.Hour, true},
		{"a/changes-2026-03-02T1100", "a/full-2026-03-02T1000", time.Hour, true},
		{"a/full-2026-03-02T1100", "a/changes-2026-03-02", time.Hour, false},
		{"a/full-2026-03-01", "a/changes-2026-03-02", -time.Hour, false},
		{"a/changes-2026-03-02", "a/manual", -time.Hour, false},
		{"a/f3a9c1e7b20260302", "a/b81d0c44e20260301", time.Hour, false},
		{"a/export-5000", "a/export-4800", time.Hour, true},
		{"a/280226", "a/010326", time.Hour, false},
		{"a/s3export10", "a/s3export9", time.Hour, true},
		{"a/k8sExport10", "a/k8sExport9", time.Hour, true},
	} {
		t.Run(c.arrives+" after "+c.read, func(t *testing.T) {
			dir := t.TempDir()
			deliver(t, dir, firstModified, 0, c.read)
			r := mustBegin(t, orderMatters(t, dir, Paths("a/*", "b/*", "shard1/*", "shard2/*")), nil)
			defer r.close()
			r.expect(c.read)
			deliver(t, dir, firstModified.Add(c.newer), 0, c.arrives)
			r.em.pollOnce()
			if c.stops {
				wantError(t, r.em.Err(), batch.CodeFileChanged, "belongs before")
			} else {
				r.expect(c.arrives)
			}
		})
	}
}

// The engine may plan a range and then drop it, so only a commit shows that a file has been applied.
func TestALowerNameWaitsForTheCommitOfAllFilesBeforeIt(t *testing.T) {
	dir := t.TempDir()
	deliver(t, dir, firstModified, 0, "8", "10")
	put(t, filepath.Join(dir, "9"), "")
	r := mustBegin(t, orderMatters(t, dir, Paths("*")), nil)
	defer r.close()
	r.until("end of all files", func() bool {
		return !slices.ContainsFunc(r.em.Status(), func(st emitter.Status) bool { return st.End < 0 })
	})
	for range 3 {
		for _, p := range r.em.Partitions() {
			if _, ok := r.em.Plan(p, 0, emitter.Limit{}); ok != (p == part("8")) {
				t.Fatalf("%v is planned: %t", p, ok)
			}
		}
	}
	r.expect("8", "10")
}

func TestAFileThatIsBeingReadIsFinishedBeforeAnUnclearName(t *testing.T) {
	dir := t.TempDir()
	put(t, filepath.Join(dir, "31-03-2026"), "first\nsecond\n")
	r := mustBegin(t, orderMatters(t, dir, Paths("*")), nil)
	r.want(part("31-03-2026"), "first")
	deliver(t, dir, time.Now(), 0, "01-04-2026")
	r.em.pollOnce()
	r.admit(r.em.Discovered())
	r.close()
	r = mustBegin(t, orderMatters(t, dir, Paths("*")), r.at)
	defer r.close()
	r.expect("second", "01-04-2026")
}

func TestPositionsThatWereReachedInAnotherOrderAreContinued(t *testing.T) {
	dir := t.TempDir()
	deliver(t, dir, firstModified, time.Hour, "n/8", "n/9", "d/27-02-2026", "d/28-02-2026", "d/01-03-2026", "n/10")
	appendFile(t, filepath.Join(dir, "n/10"), "rest\n")
	source := Paths("d/*", "n/*")
	r := mustBegin(t, openSource(t, dir, source, emitter.Lines), nil)
	r.want(part("d/01-03-2026"), "d/01-03-2026")
	r.want(part("n/10"), "n/10")
	r.close()
	deliver(t, dir, time.Now(), 0, "n/11")
	r = mustBegin(t, orderMatters(t, dir, source), maps.Clone(r.at))
	defer r.close()
	r.expect("d/27-02-2026", "d/28-02-2026", "n/8", "n/9", "rest", "n/11")
}

func TestOnlyTheCurrentNumberedFileHoldsTheWatermark(t *testing.T) {
	dir := t.TempDir()
	deliver(t, dir, firstModified, 0, "9", "10")
	r := mustBegin(t, openSource(t, dir, Paths("*").OrderByName(), emitter.Lines), nil)
	defer r.close()
	for _, current := range []string{"9", "10"} {
		for _, st := range r.em.Status() {
			if st.Dormant == (st.Partition == part(current)) {
				t.Errorf("while %s is read, %v is dormant: %t", current, st.Partition, st.Dormant)
			}
		}
		if current == "9" {
			r.expect("9", "10")
		}
	}
}

func TestManyRandomNamesAreOrderedByTheirExactTimes(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	var files []*rank
	for i := range 1000 {
		r := rankOfName(fmt.Sprintf("%016x%016x.json", random.Uint64(), random.Uint64()))
		r.modified = firstModified.Add(time.Duration(i) * 150 * time.Millisecond)
		files = append(files, r)
	}
	want := slices.Clone(files)
	if c := Paths("*").sortRanks(files); c != nil || !slices.Equal(files, want) {
		t.Errorf("the files are not ordered by their modification times; conflict: %v", c)
	}
}

func TestDatedFilesKeepTheirOrderAmongOthers(t *testing.T) {
	dated := []string{"z-2026-03-01", "a-2026-03-02", "n-2026-03-02", "a-2026-03-03"}
	random := rand.New(rand.NewPCG(1, 2))
	for _, others := range [][]string{{"manual"}, {"f3a9c1e7", "b81d0c44"}, {"0", "b", "zz"}} {
		for range 50 {
			var files []*rank
			for _, name := range slices.Concat(dated, others) {
				r := rankOfName(name)
				r.modified = firstModified.Add(time.Duration(random.IntN(10)) * time.Hour)
				files = append(files, r)
			}
			Paths("*").sortRanks(files)
			files = slices.DeleteFunc(files, func(r *rank) bool { return slices.Contains(others, r.text) })
			var got []string
			for _, r := range files {
				got = append(got, r.text[2:])
			}
			if len(got) != len(dated) || !slices.IsSorted(got) {
				t.Fatalf("among %v, the dates are in the order %v", others, got)
			}
		}
	}
}

func TestAnUndatedFileDoesNotMakeDatesUnclear(t *testing.T) {
	dir := t.TempDir()
	dated := []string{"full-2026-03-01", "a-2026-03-02-1", "a-2026-03-02-2", "changes-2026-03-03"}
	deliver(t, dir, firstModified, -time.Hour, dated...)
	deliver(t, dir, firstModified, 0, "manual")
	r := mustBegin(t, orderMatters(t, dir, Paths("*")), nil)
	defer r.close()
	r.expect(append(dated, "manual")...)
}
