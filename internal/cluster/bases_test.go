package cluster

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/pool"
	"github.com/tridentd/tridentd/internal/cluster/fabric"
	"github.com/tridentd/tridentd/internal/cluster/protocol"
	"github.com/tridentd/tridentd/pebblestate"
)

var baseFiles = map[string][]byte{"a": []byte("small"), "b": bytes.Repeat([]byte("xyz"), basePageBytes/2)}

// baseHolder is a worker with a baseStore of plain directories. As a recipient, it serves them.
type baseHolder struct {
	recipient
	t      *testing.T
	w      *Worker
	first  batch.Txid           // of the ledger
	sizes  map[batch.Txid]int64 // that it reports for its bases
	before func(baseRequest) error
}

func newBaseHolder(t *testing.T, bases ...batch.Txid) *baseHolder {
	h := &baseHolder{t: t, before: func(baseRequest) error { return nil }}
	h.w = &Worker{
		cfg: Config{Dir: t.TempDir()}, log: hclog.NewNullLogger(), post: newPost(fabric.Options{Slots: 1}, nil),
		fetching: make(pool.Permits, 1), bulletin: bulletin{news: make(chan struct{}, 1)},
	}
	for _, txid := range bases {
		h.add(txid)
	}
	return h
}

func (h *baseHolder) must(err error) {
	h.t.Helper()
	if err != nil {
		h.t.Fatal(err)
	}
}

func (h *baseHolder) add(txid batch.Txid) {
	h.must(os.MkdirAll(h.w.baseDir(txid), 0o700))
	for name, content := range baseFiles {
		h.must(os.WriteFile(filepath.Join(h.w.baseDir(txid), name), content, 0o600))
	}
}

func (h *baseHolder) Ledger() (first, last batch.Txid) { return h.first, 100 }

func (h *baseHolder) Bases() (all []pebblestate.Base, _ error) {
	for _, name := range h.w.baseNames() {
		n, err := strconv.ParseUint(name, 10, 64)
		if err != nil {
			return nil, err
		}
		all = append(all, pebblestate.Base{Txid: batch.Txid(n), Bytes: h.sizes[batch.Txid(n)]})
	}
	return all, nil
}

func (h *baseHolder) RemoveBases(below batch.Txid) error {
	all, err := h.Bases()
	for _, b := range all {
		if b.Txid < below {
			err = errors.Join(err, os.RemoveAll(h.w.baseDir(b.Txid)))
		}
	}
	return err
}

func (h *baseHolder) answer(_ context.Context, _ subject, request []byte) ([]byte, error) {
	var q baseRequest
	if err := json.Unmarshal(request, &q); err != nil {
		return nil, err
	}
	if err := h.before(q); err != nil {
		return nil, err
	}
	return h.w.serveBase(h, request)
}

// newWorker returns a worker of which h is the master.
func (h *baseHolder) newWorker(bases ...batch.Txid) *baseHolder {
	worker := newBaseHolder(h.t, bases...)
	worker.w.post.local[protocol.ToMaster] = &address{recipient: h}
	h.announce(worker)
	return worker
}

func (h *baseHolder) announce(to *baseHolder) {
	view, err := json.Marshal(masterView{Master: "m", Term: 1, Slots: []SlotStatus{}, Bases: h.w.baseNames()})
	h.must(err)
	to.w.hear(view)
}

func (h *baseHolder) fetch() error { return h.w.FetchBases(h.t.Context(), h) }

// expect checks that the disk has these bases whole, and nothing else.
func (h *baseHolder) expect(bases ...batch.Txid) {
	h.t.Helper()
	var want []string
	for _, txid := range bases {
		want = append(want, h.w.baseDir(txid))
		for name, content := range baseFiles {
			if got, err := os.ReadFile(filepath.Join(h.w.baseDir(txid), name)); !bytes.Equal(got, content) {
				h.t.Errorf("file %s of base %d differs; error %v", name, txid, err)
			}
		}
	}
	if got, _ := filepath.Glob(filepath.Join(h.w.cfg.Dir, pebblestate.BasesDir, "*")); !slices.Equal(got, want) {
		h.t.Errorf("the disk has %v, want the bases %v", got, bases)
	}
}

func TestBaseCopyIsRetried(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		master := newBaseHolder(t, 10)
		var attempts atomic.Int64
		master.before = func(q baseRequest) error {
			if q.Txid == 10 && q.Offset > 0 && attempts.Add(1) <= 3 {
				return errors.New("unreadable")
			}
			return nil
		}
		worker := master.newWorker()
		defer worker.w.CopyBases(t.Context(), worker)()
		attemptsAfter := func(d time.Duration, want int64) {
			t.Helper()
			time.Sleep(d)
			master.announce(worker)
			synctest.Wait()
			if got := attempts.Load(); got != want {
				t.Errorf("%d attempts, want %d", got, want)
			}
		}
		attemptsAfter(0, 1)
		attemptsAfter(askAgain, 2)
		attemptsAfter(askAgain, 2) // the pause has doubled
		worker.expect()

		master.add(20)
		attemptsAfter(0, 3) // a new base ends the pause
		worker.expect(20)

		attemptsAfter(baseRetryMax, 4)
		attemptsAfter(baseRetryMax, 4)
		worker.expect(10, 20)
	})
}

func TestBaseCopyNeedsFreeSpace(t *testing.T) {
	master := newBaseHolder(t, 10, 20)
	master.sizes = map[batch.Txid]int64{10: 1 << 61}
	worker := master.newWorker()
	if err := worker.fetch(); err == nil || !strings.Contains(err.Error(), "enlarge that disk") {
		t.Errorf("the copy ends with %v", err)
	}
	worker.expect(20)

	master.sizes = nil
	master.announce(worker)
	worker.must(worker.fetch())
	worker.expect(10, 20)
}

func TestBaseCopyThatLosesFilesIsDiscarded(t *testing.T) {
	master := newBaseHolder(t, 10)
	worker := master.newWorker()
	master.before = func(q baseRequest) error {
		if q.Path == "b" {
			return os.RemoveAll(filepath.Join(worker.w.baseDir(10)+partialSuffix, "a"))
		}
		return nil
	}
	if err := worker.fetch(); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("the copy ends with %v", err)
	}
	worker.expect()
}

func TestBaseCopiesArePruned(t *testing.T) {
	type txids = []batch.Txid
	for name, c := range map[string]struct {
		first                batch.Txid
		worker, master, want txids
	}{
		"a long absence":         {worker: txids{10, 20, 30}, master: txids{40, 50, 60}, want: txids{40, 50, 60}},
		"a new master":           {worker: txids{10, 20, 30}, master: txids{40}, want: txids{30, 40}},
		"a master without bases": {worker: txids{10, 20}, want: txids{10, 20}},
		"a trimmed ledger":       {first: 20, worker: txids{10, 20}, master: txids{20}, want: txids{20}},
	} {
		t.Run(name, func(t *testing.T) {
			master := newBaseHolder(t, c.master...)
			worker := master.newWorker(c.worker...)
			worker.first = c.first
			master.before = func(q baseRequest) error {
				if have := worker.w.baseNames(); q.Path != "" && len(have) > keptBases {
					t.Errorf("base %d is copied beside %v", q.Txid, have)
				}
				return nil
			}
			worker.must(worker.fetch())
			worker.expect(c.want...)
		})
	}
}
