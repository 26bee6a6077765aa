package filesink

import (
	"bytes"
	"context"
	"errors"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"gocloud.dev/blob/memblob"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/bucket"
	"github.com/tridentd/tridentd/connect/blob"
	"github.com/tridentd/tridentd/connect/blob/s3test"
	"github.com/tridentd/tridentd/sink"
	"github.com/tridentd/tridentd/sink/sinktest"
)

// target is where sinks write: a folder or a bucket.
type target struct {
	t *testing.T
	// where opens it as a process does that has just started.
	where func() (place, error)
}

func folder(t *testing.T) target {
	dir := t.TempDir()
	return target{t: t, where: func() (place, error) { return local(filepath.Join(dir, "a", "b")), nil }}
}

func memory(t *testing.T) target {
	b := memblob.OpenBucket(nil)
	t.Cleanup(func() { must(t, b.Close()) })
	return target{t: t, where: func() (place, error) { return newObjects(lasting{blob.Of(b, "mem://m")}, "a/b"), nil }}
}

// lasting is a bucket that outlives the sinks.
type lasting struct{ bucket.Copier }

func (lasting) Close() error { return nil }

func s3(t *testing.T) target {
	s := s3test.New(t)
	return target{t: t, where: func() (place, error) { return placeOf(t.Context(), s.Place(s3test.Bucket, "a/b")) }}
}

// everywhere runs a test on each kind of target.
func everywhere(t *testing.T, f func(t *testing.T, at target)) {
	for name, at := range map[string]func(*testing.T) target{"folder": folder, "mem": memory, "s3": s3} {
		t.Run(name, func(t *testing.T) { f(t, at(t)) })
	}
}

func (at target) place() place {
	at.t.Helper()
	p, err := at.where()
	must(at.t, err)
	return p
}

func (at target) open(cfg Config) *Sink {
	at.t.Helper()
	cfg.Pipeline, cfg.Sink, cfg.Dir = "p", "out", "unused"
	s, err := New(cfg)
	must(at.t, err)
	s.in(at.place())
	return s
}

func (at target) Open() (sink.Sink, error) { return at.open(Config{}), nil }

// files are those that readers see, by name, but for the manifest.
func (at target) files() (names []string, content map[string][]byte) {
	at.t.Helper()
	p := at.place()
	names, err := p.names(at.t.Context(), "")
	must(at.t, err)
	content = map[string][]byte{}
	for _, name := range names {
		b, err := readAll(at.t.Context(), p, name)
		must(at.t, err)
		content[name] = b
	}
	return names, content
}

func (at target) Records(context.Context) ([]sink.Record, error) {
	names, content := at.files()
	var all []sink.Record
	for _, name := range names { // sorted
		lines := bytes.Split(content[name], []byte("\n"))
		for _, l := range lines[:len(lines)-1] {
			all = append(all, sink.Record{Value: l})
		}
	}
	return all, nil
}

// sees compares the values that readers find.
func (at target) sees(values ...string) {
	at.t.Helper()
	recs, err := at.Records(at.t.Context())
	must(at.t, err)
	var got []string
	for _, r := range recs {
		got = append(got, string(r.Value))
	}
	if !slices.Equal(got, values) {
		at.t.Fatalf("readers find %q, want %q", got, values)
	}
}

// claimed returns a sink that has claimed the target for an epoch.
func (at target) claimed(epoch batch.Epoch) *Sink {
	at.t.Helper()
	k := at.open(Config{})
	_, err := k.Claim(at.t.Context(), epoch)
	must(at.t, err)
	return k
}

func TestConformance(t *testing.T) {
	for name, at := range map[string]func(*testing.T) target{"folder": folder, "mem": memory, "s3": s3} {
		t.Run(name, func(t *testing.T) {
			sinktest.Run(t, func(t *testing.T) sinktest.Target { return at(t) }, sinktest.ValuesOnly())
		})
	}
}

func deliver(t *testing.T, k *Sink, o *sink.Output) {
	t.Helper()
	must(t, k.Prepare(t.Context(), o))
	must(t, k.Commit(t.Context()))
}

func out(txid batch.Txid, epoch batch.Epoch, values ...string) *sink.Output {
	o := &sink.Output{Txid: txid, Epoch: epoch, Chain: uint64(txid), Time: time.Unix(1, 0), Count: int64(len(values))}
	var recs []sink.Record
	for i, v := range values {
		recs = append(recs, sink.Record{Offset: int64(10 + i), Value: []byte(v)})
	}
	o.Parts = []sink.Part{{Partition: batch.Partition{Source: "in", Topic: "t", Number: 2}, Records: recs}}
	return o
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// TestNamingCutOff stops between the step that decides and the renaming.
func TestNamingCutOff(t *testing.T) {
	everywhere(t, func(t *testing.T, at target) {
		s := at.claimed(1)
		must(t, s.Prepare(t.Context(), out(3, 1, "a")))
		must(t, s.journal.take(t.Context(), s.at.Number, s.part))
		at.sees()
		p, err := at.open(Config{}).Claim(t.Context(), 2)
		must(t, err)
		if p != (sink.Progress{Txid: 3, Epoch: 2, Chain: 3}) {
			t.Errorf("progress %+v", p)
		}
		at.sees("a")
		// Whoever took the step wakes up and does what is done.
		must(t, s.publish(t.Context(), s.part, 1, true))
		at.sees("a")
	})
}

// TestLongSleep wakes a zombie when the step that it was about to take has been trimmed.
func TestLongSleep(t *testing.T) {
	everywhere(t, func(t *testing.T, at target) {
		old := at.claimed(1)
		must(t, old.Prepare(t.Context(), out(1, 1, "zombie")))
		now := at.claimed(2)
		var want []string
		for txid := batch.Txid(1); txid <= 3*kept; txid++ {
			deliver(t, now, out(txid, 2, "b"))
			want = append(want, "b")
		}
		if ns, err := numbers(t.Context(), now.place, now.journal.dir); err != nil || len(ns) != kept || ns[0] < 3 {
			t.Fatalf("steps %v, %v", ns, err)
		}
		if err := old.Commit(t.Context()); err == nil {
			t.Fatal("the zombie's commit succeeded")
		}
		at.sees(want...)
		deliver(t, now, out(3*kept+1, 2, "b"))
	})
}

func TestLeftoversAreRemoved(t *testing.T) {
	everywhere(t, func(t *testing.T, at target) {
		k := at.claimed(1)
		must(t, k.Prepare(t.Context(), out(1, 1, "a")))
		next := at.claimed(2)
		names, err := next.place.names(t.Context(), next.journal.dir)
		must(t, err)
		for _, name := range names {
			if path.Ext(name) != ".json" {
				t.Errorf("left: %s", name)
			}
		}
	})
}

// TestSweepOfAZombie lets a process that was frozen within its claim go on once another has taken over and written a batch aside.
func TestSweepOfAZombie(t *testing.T) {
	everywhere(t, func(t *testing.T, at target) {
		old := at.claimed(1)
		now := at.claimed(2)
		must(t, now.Prepare(t.Context(), out(1, 2, "a")))
		must(t, old.sweep(t.Context(), 1))
		must(t, now.Commit(t.Context()))
		at.sees("a")
	})
}

// TestPartIsGone removes what was written aside before it gets its name.
func TestPartIsGone(t *testing.T) {
	everywhere(t, func(t *testing.T, at target) {
		k := at.claimed(1)
		must(t, k.Prepare(t.Context(), out(1, 1, "a")))
		must(t, k.place.remove(t.Context(), k.partName(k.part, 0)))
		if err := k.Commit(t.Context()); err == nil || !strings.Contains(err.Error(), "txid 1") {
			t.Errorf("a batch whose file is gone: %v", err)
		}
	})
}

// TestFolderFromBefore goes on in folders as earlier versions left them, in the middle of the naming: without a manifest, the oldest without the
// files' names.
func TestFolderFromBefore(t *testing.T) {
	for name, files := range map[string]string{"lists files": `,"files":["out-00000000000000000003.jsonl"]`, "lists none": ""} {
		t.Run(name, func(t *testing.T) {
			at := folder(t)
			l := at.place().(local)
			journal := ".tridentd/p.out/"
			must(t, l.ready(t.Context(), journal))
			must(t, os.WriteFile(l.path(journal+"00000000000000000003.1.part"), []byte("a\n"), 0o600))
			must(t, os.WriteFile(l.path(journal+"00000000000000000009.json"),
				[]byte(`{"tridentd":1,"pipeline":"p","sink":"out","step":9,"epoch":1,"txid":3,"chain":"0000000000000003","part_epoch":1`+files+`}`), 0o600))
			k := at.open(Config{})
			p, err := k.Claim(t.Context(), 2)
			must(t, err)
			if p != (sink.Progress{Txid: 3, Epoch: 2, Chain: 3}) {
				t.Errorf("progress %+v", p)
			}
			at.sees("a")
			deliver(t, k, out(4, 2, "b"))
			at.sees("a", "b")
			if all := manifestOf(t, l); len(all) != 1 || all[0].Txid != 4 {
				t.Errorf("%+v", all)
			}
		})
	}
}

// TestSameEpoch: of two processes that began at once, and so have one epoch, neither touches what the other writes.
func TestSameEpoch(t *testing.T) {
	everywhere(t, func(t *testing.T, at target) {
		old, now := at.claimed(1), at.claimed(1)
		must(t, now.Prepare(t.Context(), out(1, 1, "a")))
		must(t, old.Prepare(t.Context(), out(1, 1, "zombie")))
		must(t, old.sweep(t.Context(), 1))
		must(t, now.Commit(t.Context()))
		if err := old.Commit(t.Context()); err == nil {
			t.Error("a commit without the last claim succeeded")
		}
		at.sees("a")
	})
}

func TestGarbledJournal(t *testing.T) {
	for _, garbage := range []string{
		"", "{", `{"tridentd":1,"step":7}`, `{"tridentd":1,"step":1,"chain":"x"}`, `{"tridentd":1,"step":1,"chain":"0","files":["../x"]}`,
		`{"tridentd":1,"step":1,"chain":"0","files":["a"],"contents":[{},{}],"entry":1}`,
	} {
		at := folder(t)
		k := at.claimed(1)
		must(t, os.WriteFile(k.place.(local).path(k.journal.name(1)), []byte(garbage), 0o600))
		_, err := at.open(Config{}).Progress(t.Context())
		if batch.CodeOf(err) != batch.CodeStoreDamaged || batch.KindOf(err) != batch.Permanent {
			t.Errorf("%q: %v", garbage, err)
		}
	}
}

func FuzzStep(f *testing.F) {
	f.Add(uint64(1), []byte(`{"tridentd":1,"step":1,"epoch":2,"txid":3,"chain":"0000000000000003","files":["day=1/x"],"contents":[{"bytes":1}],"entry":4}`))
	f.Fuzz(func(t *testing.T, n uint64, b []byte) {
		st, err := parseStep(n, b)
		if err != nil {
			if batch.KindOf(err) != batch.Permanent {
				t.Errorf("%v", err)
			}
			return
		}
		for _, name := range st.Files {
			if !filepath.IsLocal(name) {
				t.Errorf("%q isn't within the folder", name)
			}
		}
		if lines, err := st.lines(); err != nil || bytes.Count(lines, []byte("\n")) != len(st.Contents) {
			t.Errorf("%q, %v", lines, err)
		}
	})
}

func TestLineBreak(t *testing.T) {
	everywhere(t, func(t *testing.T, at target) {
		k := at.claimed(1)
		err := k.Prepare(t.Context(), out(1, 1, "a", "b\nc"))
		if e, ok := errors.AsType[*batch.Error](err); !ok || e.Code != batch.CodeBadRecord || e.Offset != 11 || e.Partition.Number != 2 {
			t.Errorf("a value of two lines: %v", err)
		}
	})
}

func TestNoFolder(t *testing.T) {
	for dir, words := range map[string]string{"": "dir", "file:///tmp/x": "as a plain path", "ftp://x/y": "ftp://"} {
		if _, err := New(Config{Pipeline: "p", Sink: "s", Dir: dir}); batch.CodeOf(err) != batch.CodeConfiguration || !strings.Contains(err.Error(), words) {
			t.Errorf("%q: %v", dir, err)
		}
	}
	file := filepath.Join(t.TempDir(), "file")
	must(t, os.WriteFile(file, nil, 0o600))
	s, err := New(Config{Pipeline: "p", Sink: "s", Dir: file})
	must(t, err)
	if _, err := s.Claim(t.Context(), 1); err == nil || batch.KindOf(err) != batch.Transient {
		t.Errorf("a file where the folder should be: %v", err)
	}
}

// TestStartingOver: what readers have seen stays as it is, what is written again comes behind it.
func TestStartingOver(t *testing.T) {
	everywhere(t, func(t *testing.T, at target) {
		k := at.claimed(1)
		deliver(t, k, out(1, 1, "a"))
		deliver(t, k, out(2, 1, "b"))
		must(t, k.Forget(t.Context()))
		deliver(t, k, out(1, 1, "c"))
		at.sees("a", "b", "c")
		k = at.claimed(2)
		deliver(t, k, out(2, 2, "d"))
		at.sees("a", "b", "c", "d")
	})
}

// TestJournalIsGone: without its journal a sink doesn't know its files, and changes none.
func TestJournalIsGone(t *testing.T) {
	everywhere(t, func(t *testing.T, at target) {
		k := at.claimed(1)
		deliver(t, k, out(1, 1, "a"))
		names, err := k.place.names(t.Context(), k.journal.dir)
		must(t, err)
		for _, name := range names {
			must(t, k.place.remove(t.Context(), path.Join(k.journal.dir, name)))
		}
		k = at.claimed(1)
		if err := k.Prepare(t.Context(), out(1, 1, "b")); batch.CodeOf(err) != batch.CodeSinkDiffers || batch.KindOf(err) != batch.Permanent {
			t.Errorf("a file is there already: %v", err)
		}
		deliver(t, k, out(2, 1, "b"))
		at.sees("a", "b")
		if files := manifestOf(t, k.place); len(files) != 2 || files[1].Entry != 2 {
			t.Errorf("%+v", files)
		}
	})
}

// TestUnconditional: a bucket that overwrites what mustn't be there can't keep two processes apart.
func TestUnconditional(t *testing.T) {
	s := s3test.New(t)
	s.Unconditional = true
	k, err := New(Config{Pipeline: "p", Sink: "out", Dir: s.Place(s3test.Bucket, "a")})
	must(t, err)
	_, err = k.Claim(t.Context(), 1)
	if batch.CodeOf(err) != batch.CodeConfiguration || batch.KindOf(err) != batch.Permanent || !strings.Contains(err.Error(), "conditional writes") {
		t.Errorf("%v", err)
	}
}

// TestLargeObject is sent in several parts.
func TestLargeObject(t *testing.T) {
	at := s3(t)
	k := at.claimed(1)
	var want []string
	for i := range 60 {
		want = append(want, strings.Repeat(string(rune('A'+i%26)), 200_000))
	}
	deliver(t, k, out(1, 1, want...))
	at.sees(want...)
	if f := manifestOf(t, k.place); len(f) != 1 || f[0].Bytes != 60*200_001 || f[0].Records != 60 {
		t.Errorf("%+v", f)
	}
}
