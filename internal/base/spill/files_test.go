package spill_test

import (
	"fmt"
	"sync"
	"testing"

	"github.com/tridentd/tridentd/internal/base/spill"
	"github.com/tridentd/tridentd/internal/base/spill/spilltest"
)

func TestWritersDoNotWaitForEachOther(t *testing.T) {
	const writers = 20
	created := make(chan *spilltest.File, writers)
	proceed := make(chan struct{})
	space := spill.NewPool(spill.Limits{Budget: 1}, writers, func() (spill.File, error) {
		file := new(spilltest.File)
		created <- file
		<-proceed
		return file, nil
	}).NewSpace()

	var runs [writers]*spill.Run
	var all sync.WaitGroup
	for i := range runs {
		all.Go(func() {
			w := space.NewWriter()
			w.Add(0, spill.Entry{Key: fmt.Append(nil, i)})
			runs[i] = w.Flush()
		})
	}
	var files []*spilltest.File
	for range spill.MaxFiles {
		files = append(files, <-created)
	}
	close(proceed)
	all.Wait()

	for i, run := range runs {
		if c := run.Read(0); !c.Next() || string(c.Key) != fmt.Sprint(i) {
			t.Errorf("run %d has the key %q: %v", i, c.Key, c.Err())
		}
	}
	space.Close()
	for i, file := range files {
		if !file.Closed {
			t.Errorf("file %d is open", i)
		}
	}
	if len(created) > 0 || space.Written() > 0 {
		t.Errorf("%d further files and %d bytes remain", len(created), space.Written())
	}
}
