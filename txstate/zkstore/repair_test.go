package zkstore

import (
	"bytes"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"
)

func TestEmptyZnodeIsRepairedWithAWarning(t *testing.T) {
	for _, name := range []string{"/record", "/sources/lines/0000"} {
		synctest.Test(t, func(t *testing.T) {
			f := newFake()
			f.put(base+name, "")
			var log bytes.Buffer
			r := open(t, f, func(c *Config) { c.Logger = hclog.New(&hclog.LoggerOptions{Output: &log, Level: hclog.Warn}) })
			r.Advance(at(8))
			shut(t, r)
			if got := log.String(); !strings.Contains(got, "node="+base+name+" code=record_garbled") || f.get(base+name) == "" {
				t.Errorf("%s holds %q after\n%s", name, f.get(base+name), got)
			}
		})
	}
}

// renewable is a fake whose session can be replaced.
type renewable struct {
	*fake
	next atomic.Pointer[chan struct{}]
}

func (r *renewable) Renewed() <-chan struct{} {
	c := make(chan struct{})
	r.next.Store(&c)
	return c
}

func TestNewSessionRestoresTheRecordWithoutABatch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		conn := &renewable{fake: newFake()}
		r, err := New(Config{Pipeline: "words", ID: "words"}, conn, nil)
		if err != nil {
			t.Fatal(err)
		}
		defer shut(t, r)
		r.Advance(at(8))
		for range 2 {
			synctest.Wait()
			conn.remove("/trident")
			close(*conn.next.Load())
			time.Sleep(time.Second)
			if got := conn.found(t).Committed.Txid; got != 8 {
				t.Errorf("txid %d, want 8", got)
			}
		}
	})
}
