//go:build realiceberg

package icebergsink

import (
	"errors"
	"testing"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/test/icebergtest"
)

func TestRetriesAddNoSnapshots(t *testing.T) {
	r := newRig(t)
	var failing string
	var lost func() error
	r.intercept(func(kind string, request func() error) error {
		if kind == failing {
			lost = request
			return errInjected
		}
		return request()
	})
	r.start()
	out := r.next(r.changes(4, 1))
	for _, step := range []struct {
		failing string
		fences  bool
	}{{"write", false}, {"commit", true}, {"write", false}} {
		head := r.head()
		failing = step.failing
		if err := r.send(out); !errors.Is(err, errInjected) {
			t.Fatalf("%+v: got %v", step, err)
		}
		failing = ""
		_, err := r.reclaim()
		must(t, err)
		if fences := r.head() != head; fences != step.fences || fences && lost() == nil {
			t.Errorf("%+v: a new snapshot is %t", step, fences)
		}
	}
	must(t, r.send(out))
	r.judge()
}

func TestRetentionFollowsThePace(t *testing.T) {
	for every, want := range map[time.Duration]string{0: "600000", time.Minute: "86400000", time.Hour: "432000000"} {
		r := newRig(t, func(c *Config) { c.Pace.Every = every })
		r.start()
		got := r.python(`print(t.properties["history.expire.max-snapshot-age-ms"])`)
		if got != want {
			t.Errorf("with a commit every %s, the retention is %s, want %s", every, got, want)
		}
	}
}

func TestALongHistoryIsReported(t *testing.T) {
	r := newRig(t)
	r.start()
	r.python(`import json
path = t.metadata_location.removeprefix("file://")
m = json.load(open(path))
m["snapshots"] += [m["snapshots"][0] | {"snapshot-id": i + 1} for i in range(5000)]
json.dump(m, open(path, "w"))`)
	found := Check(t.Context(), r.cfg)
	if len(found) != 2 || found[1].Text != "the table has 5001 snapshots, which make each commit slow" {
		t.Errorf("the check finds %+v", found)
	}
}

func TestARetryDoesNotCreateAMissingTable(t *testing.T) {
	r := newRig(t)
	python := func(code string) { icebergtest.Python(t, r.cfg.Catalog, code) }
	claimAt := func(txid batch.Txid) {
		t.Helper()
		if p, err := r.reclaim(); err != nil || p.Txid != txid {
			t.Fatalf("the claim finds %+v, %v; want txid %d", p, err, txid)
		}
	}
	r.start()
	r.deliver(r.changes(4, 1))
	python(`catalog.rename_table("shop.orders", "shop.moved")`)
	out := r.next(r.changes(4, 1))
	r.refused(r.send(out), batch.CodeSinkBehind, "has been dropped")
	claimAt(0)
	claimAt(0)
	python(`catalog.rename_table("shop.moved", "shop.orders")`)
	claimAt(1)
	must(t, r.send(out))
	r.judge()

	python(`catalog.drop_table("shop.orders")`)
	claimAt(0)
	must(t, r.sink.Forget(t.Context())) // as a reset does
	clear(r.rows)
	r.deliver(r.changes(4, 1))
	r.judge()
}
