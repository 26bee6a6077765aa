package file

import (
	"path/filepath"
	"testing"

	"github.com/tridentd/tridentd/batch"
)

func rankOfName(name string) *rank {
	return &rank{fileName: parseName(name, 0, func(string) bool { return false })}
}

func TestOnlyDatesAndCountersPutANameBeforeAnother(t *testing.T) {
	for _, c := range []struct {
		arrives, read string
		isBefore      bool
	}{
		{"d/1.csv", "d/2.csv", true},
		{"v2/export-004711.csv", "v2/export-004712.csv", true},
		{"prices-2026-02-28.csv", "prices-2026-03-01.csv", true},
		{"2026-02.csv", "2026-03.csv", true},
		{"20260302_101500.json", "20260302_111500.json", true},
		{"2026-03-02T10-15-00Z-f3a.json", "2026-03-02T11-00-00Z-0b7.json", true},
		{"2026-03-02-1.csv", "2026-03-02-2.csv", true},
		{"year=2025/month=12/day=31/part-0-b.json", "year=2026/month=01/day=01/part-0-a.json", true},
		{"1767225600.json", "1767312000.json", true},
		{"d/9.csv", "d/10.csv", true},
		{"2026-9-30.csv", "2026-10-1.csv", true},
		{"2026-10-1.csv", "2026-9-30.csv", false},
		{"20260302-0060.csv", "20260302-0059.csv", false},
		{"app.log.1", "app.log.2", false},
		{"01-04-2026.csv", "31-03-2026.csv", false},
		{"d/3.csv", "d/2.csv", false},
		{"d/10.csv", "d/9.csv", false},
		{"a.csv", "b.csv", false},
		{"3f2a9c1e-77b0-4c1d-9e55-0a1b2c3d4e5f.json", "b81d0c44-1f6e-4a09-8c3b-5d6e7f809a1b.json", false},
		{"tmp1187340912.json", "tmp3920017754.json", false},
		{"10432.csv", "29871.csv", true},
		{"0000001234.csv", "0000567891.csv", true},
		{"feed1233.csv", "feed1234.csv", true},
		{"a1234567.csv", "a7654321.csv", false},
		{"12345678.csv", "87654321.csv", false},
		{"2026-03-02-1f3a.json", "2026-03-02-9b07.json", false},
		{"host1-2026-03-03.log", "host2-2026-03-02.log", false},
		{"part-00000-c0.json", "part-00001-c0.json", false},
	} {
		arrives, read := rankOfName(c.arrives), rankOfName(c.read)
		if got := arrives.series == read.series && arrives.isBefore(read); got != c.isBefore {
			t.Errorf("%s is before %s: %t", c.arrives, c.read, got)
		}
	}
}

func TestAnOvertakenFileStopsALiveRun(t *testing.T) {
	dir := t.TempDir()
	put(t, filepath.Join(dir, "2"), "new\n")
	r := openInOrder(t, dir)
	defer r.close()
	r.expect("new")
	put(t, filepath.Join(dir, "1"), "old\n")
	r.until("error", func() bool { return r.em.Err() != nil })
	wantError(t, r.em.Err(), batch.CodeFileChanged, `belongs before "2"`)
	if found := r.em.Discovered(); len(found) > 0 {
		t.Errorf("%v is offered", found)
	}
}
