package filesink

import (
	"bytes"
	"cmp"
	"context"
	"encoding/gob"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"path"
	"slices"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/sink"
)

// Roll combines batches into shared files. Rows stay committed but hidden until a limit is reached, MaxPieces pieces
// are pending, or the run ends. With the zero value, each batch has its own files.
type Roll struct {
	// Size is the number of pending bytes that triggers a roll, counted as uncompressed JSON lines over all
	// directories. 0 means DefaultRollSize.
	Size int64
	// Every is how long the oldest rows may wait, even if no more batches arrive. 0 means DefaultRollEvery.
	Every time.Duration
}

// The limits of rolling.
const (
	DefaultRollSize  = 128 << 20
	DefaultRollEvery = 10 * time.Minute
	// MaxPieces limits how long a roll blocks the pipeline. A piece is one batch's rows for one directory.
	MaxPieces = 1000
)

const (
	rollTimeout = 5 * time.Minute // limits a roll that the timer or Close starts
	rollAgain   = 5 * time.Second // the delay before the timer retries a roll
	pieceExt    = ".piece"
)

// complete checks the limits and fills in the defaults.
func (r *Roll) complete() error {
	if r.Size < 0 || r.Every < 0 {
		return fmt.Errorf("roll: size %d or every %s is negative", r.Size, r.Every)
	}
	if *r != (Roll{}) {
		r.Size, r.Every = cmp.Or(r.Size, DefaultRollSize), cmp.Or(r.Every, DefaultRollEvery)
	}
	return nil
}

// waiting describes the committed rows that have not been rolled into a file yet. It must not be modified once it is
// part of a step.
type waiting struct {
	First batch.Txid `json:"first_txid"`
	Since time.Time  `json:"since"` // the batch timestamp of First
	Bytes int64      `json:"bytes"`
	// Format is the format that the rows were validated for. The roll uses it even if the sink's format has changed
	// since.
	Format Format   `json:"format"`
	Series []series `json:"series"` // the series of each directory are in batch order
}

// series are the pieces that one process has written for one directory. They are counted, not listed, to keep steps
// small.
type series struct {
	Folder string      `json:"folder,omitempty"`
	Epoch  batch.Epoch `json:"epoch"`
	Run    string      `json:"run"`
	Step   uint64      `json:"step"` // the step that committed the first piece
	Pieces int         `json:"pieces"`
}

// piece names piece n of series i, within the journal's directory.
func (w *waiting) piece(i, n int) string {
	r := &w.Series[i]
	return fmt.Sprintf("%020d.%d.%s.%d.%d%s", r.Step, r.Epoch, r.Run, i, n, pieceExt)
}

// pieces returns the names of all pieces. w may be nil.
func (w *waiting) pieces() (all []string) {
	if w == nil {
		return nil
	}
	for i, r := range w.Series {
		for n := range r.Pieces {
			all = append(all, w.piece(i, n))
		}
	}
	return all
}

// check validates w after it was read from a journal.
func (w *waiting) check() error {
	for i, r := range w.Series {
		if name := w.piece(i, 0); r.Pieces < 1 || r.Pieces > MaxPieces || path.Base(name) != name || r.Folder != "" && !isFolder(r.Folder) {
			return fmt.Errorf("%+v are not pieces of this sink", r)
		}
	}
	for _, c := range w.Format.Columns {
		if int(max(c.Type, c.Elem)) >= len(typeNames) || c.Elem == TypeList {
			return fmt.Errorf("column %s has no known type", c.Name)
		}
	}
	return w.Format.Check()
}

// writePieces stages a batch's rows as pieces. It returns the step's Waiting: the earlier pending rows plus these.
func (s *Sink) writePieces(ctx context.Context, out *sink.Output, folders map[string]feed) (*waiting, error) {
	w := waiting{First: out.Txid, Since: out.Time, Format: s.cfg.Format}
	if s.at.Waiting != nil {
		w = *s.at.Waiting
		w.Series = slices.Clone(w.Series)
	}
	trial := w.Format
	trial.Compression = "none"
	for _, folder := range slices.Sorted(maps.Keys(folders)) {
		// A row that doesn't fit must fail now, because a roll cannot reject it.
		if _, err := trial.write(io.Discard, folders[folder]); err != nil {
			return nil, err
		}
		i := len(w.Series) - 1
		for i >= 0 && w.Series[i].Folder != folder {
			i--
		}
		if i < 0 || w.Series[i].Run != s.run || w.Series[i].Epoch != out.Epoch {
			i = len(w.Series)
			w.Series = append(w.Series, series{Folder: folder, Epoch: out.Epoch, Run: s.run, Step: s.at.Number + 1})
		}
		if err := s.addPieces(ctx, &w, i, folders[folder]); err != nil {
			return nil, err
		}
	}
	return &w, nil
}

// maxPieceBytes is the size at which a piece ends, because each is written and read whole.
const maxPieceBytes = 4 << 20

// addPieces writes rows as the next pieces of series i.
func (s *Sink) addPieces(ctx context.Context, w *waiting, i int, rows feed) error {
	const perValue = 16 // a string header
	var values []string
	size := 0
	flush := func() error {
		if last := w.Series[i]; last.Pieces == MaxPieces {
			last.Pieces = 0
			i = len(w.Series)
			w.Series = append(w.Series, last)
		}
		name := path.Join(s.journal.dir, w.piece(i, w.Series[i].Pieces))
		err := s.place.write(ctx, name, func(f io.Writer) error { return gob.NewEncoder(f).Encode(values) })
		w.Series[i].Pieces++
		values, size = nil, 0
		return err
	}
	err := rows(func(r *sink.Record) error {
		text := string(r.Value)
		if r.Value == nil {
			text = "null"
		}
		values = append(values, text)
		w.Bytes = w.Bytes + int64(len(text)) + 1
		size += len(text) + perValue
		if size >= maxPieceBytes {
			return flush()
		}
		return nil
	})
	if err != nil || len(values) == 0 {
		return err
	}
	return flush()
}

// readPiece calls add for each row of a piece.
func (s *Sink) readPiece(ctx context.Context, name string, add func(*sink.Record) error) error {
	b, err := readAll(ctx, s.place, path.Join(s.journal.dir, name))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	var values []string
	if err == nil {
		err = gob.NewDecoder(bytes.NewReader(b)).Decode(&values)
	}
	if err != nil {
		return s.unlessOvertaken(ctx, damaged(s.at.Number, fmt.Errorf("its rows in %s: %w", name, err)))
	}
	for _, v := range values {
		if err := add(&sink.Record{Value: []byte(v)}); err != nil {
			return err
		}
	}
	return nil
}

// roll joins the pending pieces into one file per directory. It takes a step as a batch does, but keeps the progress.
func (s *Sink) roll(ctx context.Context) error {
	w := s.at.Waiting
	if w == nil {
		return nil
	}
	st := s.next(s.at.Epoch, s.at.Txid, s.at.Chain)
	st.First = w.First
	feeds := map[string]feed{}
	for _, of := range w.Series {
		feeds[of.Folder] = func(add func(*sink.Record) error) error {
			for i, r := range w.Series {
				for n := 0; r.Folder == of.Folder && n < r.Pieces; n++ {
					if err := s.readPiece(ctx, w.piece(i, n), add); err != nil {
						return err
					}
				}
			}
			return nil
		}
	}
	if err := s.writeFiles(ctx, st, &w.Format, feeds); err != nil {
		return err
	}
	if err := s.decide(ctx, st); err != nil {
		return err
	}
	pieces := w.pieces()
	return each(ctx, len(pieces), func(ctx context.Context, i int) error {
		return s.place.remove(ctx, path.Join(s.journal.dir, pieces[i]))
	})
}

// rollIfDue rolls the pending rows if they have reached a limit or the format has changed. Otherwise it sets the timer.
// If rolling has been turned off, the limits are zero, so the rows of an earlier run are rolled at once.
func (s *Sink) rollIfDue(ctx context.Context) error {
	w, f := s.at.Waiting, &s.cfg.Format
	if w == nil {
		return nil
	}
	pieces := 0
	for _, r := range w.Series {
		pieces += r.Pieces
	}
	left := s.cfg.Roll.Every - time.Since(w.Since)
	same := w.Format.Form == f.Form && w.Format.Compression == f.Compression &&
		w.Format.EscapeFormulas == f.EscapeFormulas && slices.Equal(w.Format.Columns, f.Columns)
	if left <= 0 || w.Bytes >= s.cfg.Roll.Size || pieces >= MaxPieces || !same {
		return s.roll(ctx)
	}
	s.wakeIn(left)
	return nil
}

func (s *Sink) wakeIn(d time.Duration) {
	if s.timer == nil {
		s.timer = time.AfterFunc(d, s.wake)
		return
	}
	s.timer.Reset(d)
}

// wake runs when the timer fires, so that pending rows are rolled even if no further batch arrives.
func (s *Sink) wake() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.part != nil { // the prepared step refers to the pending pieces, so they must stay
		s.wakeIn(rollAgain)
		return
	}
	if err := s.rollOutsideBatch(context.Background(), s.rollIfDue); err != nil {
		s.log.Warn("committed rows are not in a file yet; retrying", "error", err)
		s.wakeIn(rollAgain)
	}
}

// rollOutsideBatch calls roll for the timer or for Close. The engine does not claim the sink again when such a roll
// fails, so this function does that if needed. It does nothing if another process has claimed the sink.
func (s *Sink) rollOutsideBatch(ctx context.Context, roll func(context.Context) error) error {
	if s.place == nil || s.at.Number == 0 || s.cfg.Roll == (Roll{}) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, rollTimeout)
	defer cancel()
	last, err := s.journal.last(ctx)
	if err != nil || last.Run != s.run {
		return s.failure("rolling", err)
	}
	if !s.claimed {
		_, err = s.claim(ctx, last.Epoch)
	}
	if err == nil {
		err = roll(ctx)
	}
	s.claimed = err == nil
	return s.failure("rolling", err)
}
