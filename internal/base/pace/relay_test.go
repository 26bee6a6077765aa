package pace

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func TestReadersAreRelayedOnlyWhileThereAreSome(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var worker, master Pacer
		var messages atomic.Int32
		go worker.Relay(t.Context(), func(context.Context) {
			messages.Add(1)
			master.NoteRead()
		})
		expectAfter := func(d time.Duration, want bool) {
			t.Helper()
			time.Sleep(d)
			synctest.Wait()
			if got := master.awaitRead() == nil; got != want {
				t.Fatalf("the master knows of a reader: %t", got)
			}
		}
		expectAfter(time.Minute, false)
		done := worker.Attend()
		expectAfter(0, true)
		for range 100 {
			worker.NoteRead()
			expectAfter(100*time.Millisecond, true)
		}
		expectAfter(10*time.Second, true)
		done()
		expectAfter(2*attention, false)
		expectAfter(time.Minute, false)
		if n := messages.Load(); n > 2*22 {
			t.Errorf("%d messages for 21 seconds with readers", n)
		}
	})
}
