package filesink

import (
	"context"
	"encoding/gob"
	"errors"
	"fmt"
	"io"
	"path"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/tridentd/tridentd/batch"
)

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

// leavePieces writes what release d9b0645f3 leaves after a crash: three committed batches whose rows wait in pieces, for
// two directories.
func leavePieces(t *testing.T, at target) {
	p := at.place()
	const dir = ".tridentd/p.out"
	must(t, p.ready(t.Context(), dir))
	for n := range 3 {
		for series, row := range []string{fmt.Sprint(n + 1), "x"} {
			name := fmt.Sprintf("%s/%020d.1.OLD.%d.%d.piece", dir, 1, series, n)
			must(t, p.write(t.Context(), name, func(w io.Writer) error { return gob.NewEncoder(w).Encode([]string{row}) }))
		}
	}
	step := `{"tridentd":1,"pipeline":"p","sink":"out","run":"OLD","step":1,"epoch":1,"txid":3,"chain":"0000000000000003",
		"part_epoch":1,"part_run":"OLD","waiting":{"first_txid":1,"since":"2026-01-01T00:00:00Z","bytes":12,"format":{},
		"series":[{"epoch":1,"run":"OLD","step":1,"pieces":3},{"folder":"f","epoch":1,"run":"OLD","step":1,"pieces":3}]}}`
	must(t, p.create(t.Context(), fmt.Sprintf("%s/%020d.json", dir, 1), dir+"/aside", []byte(step)))
}

// TestPiecesOfAnEarlierReleaseArePublished lets a process die, fail once, or sleep while another takes over, at each
// change that its claim makes.
func TestPiecesOfAnEarlierReleaseArePublished(t *testing.T) {
	name := fmt.Sprintf("out-%020d-%020d.jsonl", 1, 3)
	want := []string{name, "1\n2\n3\n", "f/" + name, "x\nx\nx\n"}
	for _, c := range []struct {
		how string
		at  func(*testing.T) target
	}{{"dies", folder}, {"dies", memory}, {"fails", memory}, {"sleeps", memory}} {
		for n := int64(1); ; n++ {
			at, ctx := c.at(t), t.Context()
			leavePieces(t, at)
			old, now := at.open(Config{}), at.open(Config{})
			var calls atomic.Int64
			var taking error
			old.in(cutting{old.place, func() error {
				switch i := calls.Add(1); {
				case i == n && c.how == "sleeps":
					_, taking = now.Claim(ctx, 3)
				case i == n, i > n && c.how == "dies":
					return errors.New("cut")
				}
				return nil
			}})
			_, err := old.Claim(ctx, 2)
			if err != nil && c.how == "fails" {
				_, err = old.Claim(ctx, 2)
				must(t, err)
			}
			if err != nil && batch.KindOf(err) == batch.Permanent && batch.CodeOf(err) != batch.CodeDeposed {
				t.Fatalf("%s at %d: %v", c.how, n, err)
			}
			progress, err := now.Claim(ctx, 3)
			must(t, errors.Join(taking, err))
			var got []string
			for _, f := range manifestOf(t, at.place()) {
				b, err := readAll(ctx, at.place(), f.File)
				must(t, err)
				got = append(got, f.File, string(b))
			}
			left, err := at.place().names(ctx, now.journal.dir)
			must(t, err)
			isLeftOver := func(s string) bool { return path.Ext(s) != ".json" }
			if progress.Txid != 3 || !slices.Equal(got, want) || slices.ContainsFunc(left, isLeftOver) {
				t.Fatalf("%s at %d: txid %d, files %q, hidden %q", c.how, n, progress.Txid, got, left)
			}
			if calls.Load() < n {
				break
			}
		}
	}
}

func TestPace(t *testing.T) {
	parquet := Format{Form: FormParquet, Columns: []Column{{Name: "n", Type: TypeInt}}}
	for name, c := range map[string]struct {
		cfg       Config
		dir       string
		isEarlier bool
		every     time.Duration
	}{
		"JSON in a directory":     {},
		"JSON in a bucket":        {dir: "s3://b/p", every: time.Minute},
		"Parquet":                 {cfg: Config{Format: parquet}, every: time.Minute},
		"Parquet for each batch":  {cfg: Config{Format: parquet, CommitEvery: new(time.Duration(0))}},
		"earlier Parquet":         {cfg: Config{Format: parquet}, isEarlier: true},
		"earlier, with a setting": {cfg: Config{CommitEvery: new(time.Hour)}, isEarlier: true, every: time.Hour},
		"earlier, rolled":         {cfg: Config{Roll: Roll{Size: 1}}, isEarlier: true, every: DefaultRollEvery},
	} {
		at := memory(t)
		if c.isEarlier {
			leavePieces(t, at)
		}
		for epoch := batch.Epoch(2); epoch <= 3; epoch++ { // the choice outlasts later steps
			k := at.open(c.cfg)
			k.cfg.Dir = c.dir
			_, err := k.Progress(t.Context())
			must(t, err)
			if got := k.Pace().Every; got != c.every {
				t.Errorf("%s, epoch %d: every %s, want %s", name, epoch, got, c.every)
			}
			_, err = k.Claim(t.Context(), epoch)
			must(t, err)
			deliver(t, k, out(9, epoch))
			must(t, k.Forget(t.Context()))
		}
	}
}
