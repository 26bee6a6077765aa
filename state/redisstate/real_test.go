//go:build realredis

package redisstate

import (
	"context"
	"encoding/json"
	"maps"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/doctor"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/internal/client/redisdb"
	"github.com/tridentd/tridentd/internal/test/testenv"
	"github.com/tridentd/tridentd/sink"
	"github.com/tridentd/tridentd/sink/sinktest"
	"github.com/tridentd/tridentd/state"
)

// place is a key of a server as the suite sees it.
type place struct {
	t     *testing.T
	store Store
}

func newPlace(t *testing.T, form Form) place {
	return place{t, Redis("redis://" + testenv.Redis(t).Addr).Key(testenv.Unique("state")).Values(form)}
}

func (p place) Open() (sink.Table, error) {
	return p.store.Open("p", sinktest.TableSchema(), emitter.Env{})
}

// values are the rows by their fields, as they are written.
func (p place) values(ctx context.Context) (map[string]string, error) {
	db, err := redisdb.Open(p.store.url, "")
	if err != nil {
		return nil, err
	}
	defer db.Close()
	replies, err := db.Do(ctx, redisdb.Command{"HGETALL", p.store.key})
	if err != nil {
		return nil, err
	}
	all, rows := map[string]string{}, replies[0].([]redisdb.Reply)
	for i := 0; i < len(rows); i += 2 {
		all[text(rows[i])] = text(rows[i+1])
	}
	return all, nil
}

func (p place) Rows(ctx context.Context) ([]sinktest.Row, error) {
	values, err := p.values(ctx)
	if err != nil {
		return nil, err
	}
	var all []sinktest.Row
	for field, v := range values { // order: any will do
		var r sinktest.Row
		if p.store.form != Plain {
			var list []json.RawMessage
			if err := json.Unmarshal([]byte(v), &list); err != nil {
				return nil, err
			}
			v = string(list[1])
		}
		if err := json.Unmarshal([]byte(field), &[]any{&r.Start, &r.Name}); err != nil {
			return nil, err
		}
		if err := json.Unmarshal([]byte(v), &r.N); err != nil {
			return nil, err
		}
		all = append(all, r)
	}
	return all, nil
}

func TestConformance(t *testing.T) {
	for name, form := range map[string]Form{"plain": Plain, "opaque": Opaque} {
		t.Run(name, func(t *testing.T) {
			sinktest.RunTables(t, func(t *testing.T) sinktest.Tables { return newPlace(t, form) })
		})
	}
}

func output(txid batch.Txid, rows ...string) *sink.Output {
	out := &sink.Output{Txid: txid, Epoch: 1, Chain: uint64(txid), Parts: []sink.Part{{}}}
	for i := 0; i < len(rows); i += 2 {
		r := sink.Record{Key: []byte(`{"window_start":null,"name":"` + rows[i] + `"}`)}
		if rows[i+1] != "" {
			r.Value = []byte(`{"n":` + rows[i+1] + `}`)
		}
		out.Parts[0].Records = append(out.Parts[0].Records, r)
	}
	return out
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func deliver(t *testing.T, k sink.Table, out *sink.Output) {
	t.Helper()
	must(t, k.Prepare(t.Context(), out))
	must(t, k.Commit(t.Context()))
}

// TestForms writes values as Trident's states do.
func TestForms(t *testing.T) {
	for form, want := range map[Form]map[string]string{
		Transactional: {`[null,"a"]`: "[2,5]", `[null,"b"]`: "[1,2]", `[null,"d"]`: "[2,9]"},
		Opaque:        {`[null,"a"]`: "[2,5,1]", `[null,"b"]`: "[1,2,null]", `[null,"d"]`: "[2,9,null]"},
	} {
		p := newPlace(t, form)
		k, err := p.Open()
		must(t, err)
		_, err = k.Claim(t.Context(), 1)
		must(t, err)
		deliver(t, k, output(1, "a", "1", "b", "2", "c", "3"))
		deliver(t, k, output(2, "a", "5", "c", "", "d", "9"))
		got, err := p.values(t.Context())
		must(t, err)
		if !maps.Equal(got, want) {
			t.Errorf("%v, want %v", got, want)
		}
	}
}

// TestCommitCutOff loses the connection before the commit reaches the server, and when its answer is on the way.
func TestCommitCutOff(t *testing.T) {
	server := testenv.Redis(t)
	key := testenv.Unique("state")
	for i, before := range []bool{true, false} {
		txid := batch.Txid(i + 1)
		proxy := testenv.NewProxy(t, server.Addr)
		k, err := Redis("redis://"+proxy.Addr).Key(key).Open("p", sinktest.TableSchema(), emitter.Env{})
		must(t, err)
		_, err = k.Claim(t.Context(), 1)
		must(t, err)
		must(t, k.Prepare(t.Context(), output(txid, "a", "1")))
		proxy.SwallowRequests(before)
		proxy.SwallowReplies(!before)
		short, cancel := context.WithTimeout(t.Context(), 2*time.Second)
		err = k.Commit(short)
		cancel()
		if err == nil {
			t.Fatal("a commit without an answer succeeded")
		}
		proxy.SwallowRequests(false)
		proxy.SwallowReplies(false)
		proxy.Cut()
		p, err := k.Claim(t.Context(), 1)
		must(t, err)
		want := txid
		if before {
			want--
		}
		if p.Txid != want {
			t.Errorf("before %v: txid %d, want %d", before, p.Txid, want)
		}
		if before {
			deliver(t, k, output(txid, "a", "1"))
		}
		must(t, k.Close(t.Context()))
	}
}

// TestRowsThrownAway has the server lose a row, as one does that is short of memory: no batch goes to what is left.
func TestRowsThrownAway(t *testing.T) {
	p := newPlace(t, Plain)
	k, err := p.Open()
	must(t, err)
	_, err = k.Claim(t.Context(), 1)
	must(t, err)
	deliver(t, k, output(1, "a", "1", "b", "2"))
	db, err := redisdb.Open(p.store.url, "")
	must(t, err)
	defer db.Close()
	_, err = db.Do(t.Context(), redisdb.Command{"HDEL", p.store.key, `[null,"a"]`})
	must(t, err)
	must(t, k.Prepare(t.Context(), output(2, "c", "3")))
	if err := k.Commit(t.Context()); err == nil || !strings.Contains(err.Error(), "has lost rows") {
		t.Errorf("%v", err)
	}
	held, err := k.Claim(t.Context(), 1)
	must(t, err)
	if held != (sink.Progress{Epoch: 1}) {
		t.Errorf("%+v", held)
	}
}

func TestCheck(t *testing.T) {
	p := newPlace(t, Plain)
	found := p.store.Check(t.Context(), sinktest.TableSchema(), doctor.Env{Pipeline: "p"})
	if last := found[len(found)-1]; len(found) != 2 || last.Level != doctor.OK || last.Text != "has been given nothing yet" {
		t.Errorf("%+v", found)
	}
	db, err := redisdb.Open(p.store.url, "")
	must(t, err)
	defer db.Close()
	_, err = db.Do(t.Context(), redisdb.Command{"SET", p.store.key, "x"})
	must(t, err)
	if found := p.store.Check(t.Context(), sinktest.TableSchema(), doctor.Env{Pipeline: "p"}); !strings.Contains(found[len(found)-1].Text, "holds a string") {
		t.Errorf("%+v", found)
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	must(t, l.Close())
	found = Redis("redis://:hidden@"+l.Addr().String()).Check(t.Context(), sinktest.TableSchema(), doctor.Env{Pipeline: "p"})
	if found[0].Level != doctor.Error || strings.Contains(found[0].Text, "hidden") {
		t.Errorf("%+v", found)
	}
}

func TestRowWithoutKeyIsRefused(t *testing.T) {
	p := newPlace(t, Plain)
	schema := state.Schema{Name: "s", Key: []state.Column{{Name: "k", Type: "string"}}, Values: []state.Column{{Name: "n", Type: "int"}}}
	table, err := p.store.Open("p", schema, emitter.Env{})
	if err != nil {
		t.Fatal(err)
	}
	ctx := t.Context()
	defer table.Close(ctx)
	if _, err := table.Claim(ctx, 1); err != nil {
		t.Fatal(err)
	}
	records := []sink.Record{
		{Key: []byte(`{"k":"a"}`), Value: []byte(`{"k":"a","n":1}`)},
		{Key: []byte(`{"k":null}`), Value: []byte(`{"k":null,"n":2}`)},
	}
	out := &sink.Output{Txid: 1, Epoch: 1, Parts: []sink.Part{{Records: records}}}
	if refused, err := table.(sink.Screener).Screen(ctx, out, 10); err != nil || len(refused) != 1 || refused[0].Index != 1 {
		t.Fatal(refused, err)
	}
	records[1].Value = nil // the engine deletes a refused row
	if refused, err := table.(sink.Screener).Screen(ctx, out, 10); err != nil || len(refused) > 0 {
		t.Fatal(refused, err)
	}
	if err := table.Commit(ctx); err != nil {
		t.Fatal(err)
	}
	if got, err := p.values(ctx); err != nil || !maps.Equal(got, map[string]string{"a": "1"}) {
		t.Error(got, err)
	}
}
