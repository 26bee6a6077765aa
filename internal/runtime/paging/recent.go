package paging

// recentPages keeps the rows of a shard's newest pages in memory. Most reads are of those, because a match or a
// duplicate usually follows soon.
type recentPages struct {
	first uint64   // the number of the page in rows[0]
	rows  [][]byte // nil for a page that is gone or not kept
	bytes int64
}

// recentSlotBytes is the memory of an element of recentPages.rows, with the spare room of that list.
const recentSlotBytes = 48

// at returns the element for a page, or nil if there is none.
func (r *recentPages) at(number uint64) *[]byte {
	if i := number - r.first; i < uint64(len(r.rows)) {
		return &r.rows[i]
	}
	return nil
}

func (r *recentPages) get(number uint64) []byte {
	if row := r.at(number); row != nil {
		return *row
	}
	return nil
}

// set sets the row of a page, which may be nil. It then drops the oldest rows until the rest is within a limit.
func (r *recentPages) set(number uint64, row []byte, limit int64) {
	if r.at(number) == nil {
		if row == nil {
			return
		}
		if number != r.first+uint64(len(r.rows)) {
			*r = recentPages{first: number}
		}
		r.rows = append(r.rows, nil)
	}
	kept := r.at(number)
	r.bytes += int64(len(row) - len(*kept))
	*kept = row
	for len(r.rows) > 0 && (r.rows[0] == nil || r.bytes+recentSlotBytes*int64(len(r.rows)) > limit) {
		r.bytes -= int64(len(r.rows[0]))
		r.rows[0] = nil
		r.rows = r.rows[1:]
		r.first++
	}
}
