package filesink

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path"
	"reflect"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/sink"
	"github.com/tridentd/tridentd/sink/sinktest"
)

const never = 200 * 365 * 24 * time.Hour

// rolling rolls behind each batch, as the suite wants to see what has committed.
type rolling struct{ target }

func (r rolling) Open() (sink.Sink, error) { return r.open(Config{Roll: Roll{Size: 1}}), nil }

func TestRollConformance(t *testing.T) {
	for _, at := range []func(*testing.T) target{folder, s3} {
		sinktest.Run(t, func(t *testing.T) sinktest.Target { return rolling{at(t)} }, sinktest.ValuesOnly())
	}
}

// cutting asks cut before and behind each change of a place.
type cutting struct {
	place
	cut func() error
}

func (c cutting) around(f func() error) error {
	if err := c.cut(); err != nil {
		return err
	}
	return errors.Join(f(), c.cut())
}

func (c cutting) create(ctx context.Context, name, aside string, b []byte) error {
	return c.around(func() error { return c.place.create(ctx, name, aside, b) })
}

func (c cutting) write(ctx context.Context, name string, f func(io.Writer) error) error {
	return c.around(func() error { return c.place.write(ctx, name, f) })
}

func (c cutting) remove(ctx context.Context, name string) error {
	return c.around(func() error { return c.place.remove(ctx, name) })
}

func (c cutting) publish(ctx context.Context, moves []move) (gone []move, err error) {
	for i := 0; i < len(moves) && err == nil; i++ {
		err = c.around(func() error {
			g, err := c.place.publish(ctx, moves[i:i+1])
			gone = append(gone, g...)
			return err
		})
	}
	return gone, err
}

// threeBatches delivers those that the target lacks, each with a row for two folders.
func threeBatches(ctx context.Context, k *Sink, epoch batch.Epoch) error {
	p, err := k.Claim(ctx, epoch)
	for txid := p.Txid + 1; txid <= 3 && err == nil; txid++ {
		o := out(txid, epoch, fmt.Sprint(txid), "x")
		o.Parts[0].Records[1].Topic = "f"
		if err = k.Prepare(ctx, o); err == nil {
			err = k.Commit(ctx)
		}
	}
	return err
}

// TestRollCuts lets a process die, fail once, or sleep while another takes over, at each change that it makes.
func TestRollCuts(t *testing.T) {
	cfg := Config{Roll: Roll{Size: 8, Every: never}}
	name := func(first, last int) string { return fmt.Sprintf("out-%020d-%020d.jsonl", first, last) }
	want := []string{name(1, 2), "1\n2\n", "f/" + name(1, 2), "x\nx\n", name(3, 3), "3\n", "f/" + name(3, 3), "x\n"}
	stride := int64(1)
	if testing.Short() {
		stride = 7
	}
	for _, c := range []struct {
		how string
		at  func(*testing.T) target
	}{{"dies", folder}, {"dies", memory}, {"fails", memory}, {"sleeps", memory}} {
		for n := int64(1); ; n += stride {
			at, ctx := c.at(t), t.Context()
			old, now := at.open(cfg), at.open(cfg)
			var calls atomic.Int64
			var taking error
			old.in(cutting{old.place, func() error {
				switch i := calls.Add(1); {
				case i == n && c.how == "sleeps":
					taking = threeBatches(ctx, now, 2)
				case i == n, i > n && c.how == "dies":
					return errors.New("cut")
				}
				return nil
			}})
			err := threeBatches(ctx, old, 1)
			if err != nil && c.how == "fails" {
				must(t, threeBatches(ctx, old, 1))
			}
			if err = errors.Join(err, old.Close(ctx)); err != nil && batch.KindOf(err) == batch.Permanent && batch.CodeOf(err) != batch.CodeDeposed {
				t.Fatalf("%s at %d: %v", c.how, n, err)
			}
			must(t, errors.Join(taking, threeBatches(ctx, now, 2), now.Close(ctx)))
			at.sees("1", "2", "3")
			var got []string
			for _, f := range manifestOf(t, at.place()) {
				b, err := readAll(ctx, at.place(), f.File)
				must(t, err)
				got = append(got, f.File, string(b))
			}
			left, err := at.place().names(ctx, now.journal.dir)
			must(t, err)
			if !slices.Equal(got, want) || slices.ContainsFunc(left, func(s string) bool { return path.Ext(s) != ".json" }) {
				t.Fatalf("%s at %d: files %q, hidden %q", c.how, n, got, left)
			}
			if calls.Load() < n {
				break
			}
		}
	}
}

// TestRollByTime: no further batch comes, and the place is away when the time is over.
func TestRollByTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		at := folder(t)
		k := at.open(Config{Roll: Roll{Every: time.Minute}})
		var away atomic.Bool
		k.in(cutting{k.place, func() error {
			if away.Load() {
				return errors.New("away")
			}
			return nil
		}})
		_, err := k.Claim(t.Context(), 1)
		must(t, err)
		o := out(1, 1, "a")
		o.Time = time.Now()
		deliver(t, k, o)
		time.Sleep(59 * time.Second)
		away.Store(true)
		time.Sleep(2 * time.Second)
		at.sees()
		away.Store(false)
		time.Sleep(rollAgain)
		at.sees("a")
		deliver(t, k, out(2, 1, "b"))
		must(t, k.Close(t.Context()))
		at.sees("a", "b")
	})
}

// TestRollForms: batches are joined to the bytes that one batch of their rows has, also by a process that writes another form by now.
func TestRollForms(t *testing.T) {
	for _, form := range []Form{FormJSON, FormCSV, FormParquet} {
		for _, pack := range []string{"none", "gzip", "zstd"} {
			f := Format{Form: form, Compression: pack, Columns: []Column{
				{Name: "n", Type: TypeInt}, {Name: "at", Type: TypeTimestampMicros}, {Name: "docs", Type: TypeList, Elem: TypeJSONText},
			}}
			written := func(roll Roll, outs ...*sink.Output) content {
				at := memory(t)
				k := at.open(Config{Format: f, Roll: roll})
				_, err := k.Claim(t.Context(), 1)
				must(t, err)
				for _, o := range outs {
					deliver(t, k, o)
				}
				if err := k.Prepare(t.Context(), out(9, 1, "{\n")); batch.CodeOf(err) != batch.CodeBadRecord {
					t.Errorf("%s: a bad row: %v", f.Text(), err)
				}
				_, err = at.open(Config{Roll: roll}).Claim(t.Context(), 2)
				must(t, errors.Join(err, k.Close(t.Context())))
				return manifestOf(t, at.place())[0].content
			}
			got, want := written(Roll{Every: never}, out(1, 1, `{"n":1}`), out(2, 1, `{"n":2}`)), written(Roll{}, out(1, 1, `{"n":1}`, `{"n":2}`))
			if !reflect.DeepEqual(got, want) {
				t.Errorf("%s: %+v, want %+v", f.Text(), got, want)
			}
		}
	}
}

func TestRollBeforeStartingOver(t *testing.T) {
	at := memory(t)
	k := at.open(Config{Roll: Roll{Every: never}})
	must(t, threeBatches(t.Context(), k, 1))
	at.sees()
	must(t, errors.Join(k.Forget(t.Context()), k.Close(t.Context())))
	at.sees("1", "2", "3")
}
