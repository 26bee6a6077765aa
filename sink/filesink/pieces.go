package filesink

import (
	"bytes"
	"context"
	"encoding/gob"
	"errors"
	"fmt"
	"io/fs"
	"path"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/format/parquetrow"
	"github.com/tridentd/tridentd/sink"
)

// Releases up to d9b0645f3 kept the rows of a sink with Roll in hidden pieces beside its journal. This file reads them,
// so that the first claim can publish them.

const (
	pieceExt = ".piece"
	// maxPieces is the most pieces that a series has.
	maxPieces = 1000
)

// waiting describes the committed rows that have not been rolled into a file yet.
type waiting struct {
	First batch.Txid `json:"first_txid"`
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
		if name := w.piece(i, 0); r.Pieces < 1 || r.Pieces > maxPieces || path.Base(name) != name || r.Folder != "" && !isFolder(r.Folder) {
			return fmt.Errorf("%+v are not pieces of this sink", r)
		}
	}
	for _, c := range w.Format.Columns {
		if !parquetrow.HasKnownType(c) {
			return fmt.Errorf("column %s has no known type", c.Name)
		}
	}
	return w.Format.Check()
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

// publishPieces joins any pieces into one file per directory. It takes a step as a batch does, but keeps the progress.
func (s *Sink) publishPieces(ctx context.Context) error {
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
	if err := s.writeFiles(ctx, st, w.Format, inOrder(feeds)); err != nil {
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
