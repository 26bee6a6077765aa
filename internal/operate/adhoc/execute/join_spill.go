package execute

import (
	"github.com/cespare/xxhash/v2"

	"github.com/tridentd/tridentd/internal/base/spill"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/algebra"
)

// A join whose right side does not fit in memory divides both sides into parts by the hash of their keys. It loads each
// right part in as many pieces as it takes, and reads the left part once for each piece. So one key may have any number
// of rows.

const (
	joinParts = 64
	tagAlone  = 1 // marks a row that cannot match any other
)

// spilledJoin has the sides of a join on disk. left is nil while it has no rows.
type spilledJoin struct{ left, right *spilledSide }

type spilledSide struct{ *spill.Sorter }

func (s *spilledSide) add(key, row []byte, alone bool) {
	e := spill.Entry{Key: key, Value: row}
	if alone {
		e.Tag = tagAlone
	}
	s.Add(int(xxhash.Sum64(key)%joinParts), e)
}

// each passes the rows of a part to take, in the same order at each call.
func (s *spilledSide) each(part int, take func(spill.Entry) error) error {
	if s == nil {
		return nil
	}
	for _, run := range s.Runs() {
		cursor := run.Read(part)
		for cursor.Next() {
			if err := take(cursor.Entry); err != nil {
				return err
			}
		}
		if err := cursor.Err(); err != nil {
			return err
		}
	}
	return nil
}

// spillTable moves the right rows so far to disk.
func (j *join) spillTable() error {
	j.spilled = &spilledJoin{right: &spilledSide{j.run.space().NewSorter()}}
	if err := j.pinRows(0); err != nil {
		return err
	}
	for i, row := range j.table.rows {
		var key []byte
		if row.key >= 0 {
			key = j.table.keys.Key(int(row.key))
		}
		j.spilled.right.add(key, j.table.row(int32(i)), row.key < 0)
	}
	j.dropTable()
	return nil
}

// dropTable empties the hash table and frees its buffers, even if the memory for them could not be reserved.
func (j *join) dropTable() {
	j.table.release()
	j.table = hashTable{account: j.table.account}
}

// spillLeft moves some left rows, whose keys are j.keys, to disk.
func (j *join) spillLeft(sel []int32) error {
	if err := j.pinRows(widest(sel, j.left.keys, j.left.carried)); err != nil {
		return err
	}
	if j.spilled.left == nil {
		j.spilled.left = &spilledSide{j.run.space().NewSorter()}
	}
	for k, i := range sel {
		j.row = vec.AppendRow(j.row[:0], j.left.carried, int(i))
		j.spilled.left.add(j.keys[k], j.row, j.keys[k] == nil)
	}
	return j.run.space().Err()
}

func (j *join) joinSpilled() error {
	defer j.dropTable()
	p := &spilledPart{join: j}
	for _, c := range j.toLeft {
		p.columns = append(p.columns, newColumn(c.Type))
	}
	for p.number = range joinParts {
		if err := p.joinAll(); err != nil {
			return err
		}
	}
	return j.run.space().Err()
}

// spilledPart joins one part at a time.
type spilledPart struct {
	*join
	number     int
	allMatched []bool // for all left rows of the part

	// The current block of left rows.
	columns []*vec.Column
	rows    [][]byte
}

func (p *spilledPart) joinAll() error {
	p.allMatched = p.allMatched[:0]
	err := p.spilled.right.each(p.number, func(e spill.Entry) error {
		p.table.add(e.Key, e.Value, e.Tag == tagAlone)
		if p.table.fits(p.table.size()) {
			return p.run.progress(1)
		}
		return p.joinPiece()
	})
	if err == nil {
		err = p.joinPiece()
	}
	if err != nil || p.kind == algebra.Inner {
		return err
	}
	return p.eachLeftBlock(p.finish)
}

// joinPiece joins the right rows in the hash table with all left rows of the part, and then empties the table.
func (p *spilledPart) joinPiece() error {
	if len(p.table.rows) == 0 {
		return nil
	}
	defer p.dropTable()
	if err := p.eachLeftBlock(p.probe); err != nil {
		return err
	}
	return p.emitUnmatchedRights()
}

// eachLeftBlock sets the join's from, keys and matched for each block of the part, and passes it to take.
func (p *spilledPart) eachLeftBlock(take consumer) error {
	done, size := 0, 0
	flush := func() error {
		n := len(p.rows)
		if n == 0 {
			return nil
		}
		if err := decodeRows(p.columns, p.rows); err != nil {
			return err
		}
		p.allMatched = vec.Extend(p.allMatched, max(len(p.allMatched), done+n))
		p.from, p.matched = p.columns, p.allMatched[done:done+n]
		err := take(allRows[:n])
		p.rows = p.rows[:0]
		p.keys = p.keys[:0]
		done = done + n
		size = 0
		return err
	}
	p.rows, p.keys = p.rows[:0], p.keys[:0]
	err := p.spilled.left.each(p.number, func(e spill.Entry) error {
		if e.Tag == tagAlone {
			e.Key = nil
		}
		p.rows = append(p.rows, e.Value)
		p.keys = append(p.keys, e.Key)
		size = size + len(e.Key) + len(e.Value)
		if len(p.rows) < p.run.blockRows && size < p.run.blockBytes {
			return nil
		}
		return flush()
	})
	if err != nil {
		return err
	}
	return flush()
}
