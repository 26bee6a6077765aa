//go:build realsql

package pgviews_test

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"time"

	"github.com/tridentd/tridentd/internal/test/e2e"
)

// resource is something of which a long run must not use more and more.
type resource struct {
	name    string
	measure func() float64
	noise   float64 // growth that means nothing
	samples []float64
}

func (m *migrating) resources() []*resource {
	metric := func(name string) func() float64 { return func() float64 { return m.process.Gauge(name) } }
	return []*resource{
		{name: "memory", measure: metric("process_resident_memory_bytes"), noise: 16 << 20},
		{name: "heap goal", measure: metric("go_memstats_next_gc_bytes"), noise: 4 << 20},
		{name: "goroutines", measure: metric("go_goroutines")},
		{name: "open files", measure: metric("process_open_fds"), noise: 5},
		{name: "disk", measure: m.diskBytes, noise: 4 << 20},
		{name: "retained log", measure: m.retainedLog, noise: 16 << 20},
	}
}

// levelsOff runs rounds for some time, and compares the last third with the second. The first is the warm-up.
func (m *migrating) levelsOff(duration, pause time.Duration) {
	const minRounds, maxGrowth = 9, 1.2
	resources := m.resources()
	for n, began := 0, time.Now(); n < minRounds || time.Since(began) < duration; n++ {
		m.round()
		time.Sleep(pause)
		for _, r := range resources {
			r.samples = append(r.samples, r.measure())
			m.T.Logf("after %s, %s: %.0f", time.Since(began).Round(time.Second), r.name, r.samples[n])
		}
	}
	for _, r := range resources {
		var medians [3]float64
		for i := range medians {
			third := r.samples[i*len(r.samples)/3 : (i+1)*len(r.samples)/3]
			medians[i] = slices.Sorted(slices.Values(third))[len(third)/2]
		}
		m.T.Logf("%s: the thirds have the medians %.0f, and the peak is %.0f", r.name, medians, slices.Max(r.samples))
		if medians[2] > maxGrowth*medians[1]+r.noise {
			m.T.Errorf("%s: it does not level off", r.name)
		}
	}
}

// diskBytes returns the size of the data directory, in which base snapshots share files by hard links.
func (m *migrating) diskBytes() (size float64) {
	var seen []fs.FileInfo
	err := filepath.Walk(m.Data, func(_ string, info fs.FileInfo, err error) error {
		if errors.Is(err, fs.ErrNotExist) { // the process has just removed it
			return nil
		}
		if err == nil && !slices.ContainsFunc(seen, func(other fs.FileInfo) bool { return os.SameFile(info, other) }) {
			seen = append(seen, info)
			size += float64(info.Size())
		}
		return err
	})
	if err != nil {
		m.T.Fatal(err)
	}
	return size
}

func (m *migrating) retainedLog() float64 {
	size, err := strconv.ParseFloat(m.SQL("SELECT coalesce(pg_current_wal_lsn() - min(restart_lsn), 0) FROM "+e2e.OurSlots), 64)
	if err != nil {
		m.T.Fatal(err)
	}
	return size
}
