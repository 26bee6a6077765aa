package sqlsink

import (
	"cmp"
	"context"
	"encoding/json"
	"maps"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/client/sqldb"
)

// A table can treat different keys as equal, such as two spellings of a UUID or two times within a microsecond. In a
// mirror's stream or in a state they are still different rows. The spelling whose row is in the table is called the
// holder of the key, and only its records may change or delete that row. A row with another spelling is refused. In a
// mirror with Config.AllowEqualKeys, it waits until the holder is deleted instead. The table is then correct whenever the
// stream has only one of the spellings, regardless of batch boundaries.
//
// Most columns do not store the spelling, so the keyLog does. A key is called regular if it has the same form as the
// first key that the sink wrote, and the log omits regular holders. As long as all keys are regular and no column
// folds, tracking needs no extra queries.

func (s *Sink) tracksSpellings() bool { return len(s.shape.styles) > 0 }

// comparesAllSpellings reports whether even a regular key can collide with another spelling.
func (s *Sink) comparesAllSpellings() bool {
	return s.tracksSpellings() && (s.keys.hasEntries || s.shape.folds())
}

func (t *shape) folds() bool {
	return slices.ContainsFunc(t.columns, func(c Column) bool { return c.Folds })
}

// isRegular reports whether the key in s.found has the usual form in each column.
func (s *Sink) isRegular() bool {
	for k, styles := range s.shape.styles {
		if styles != nil && !s.keys.forms.Of[k].fits(s.found[s.shape.key[k]], styles) {
			return false
		}
	}
	return true
}

// spellingOf normalizes a key's JSON object, so that differences in escaping do not count as different spellings.
func spellingOf(key string) string {
	var fields any
	d := json.NewDecoder(strings.NewReader(key))
	d.UseNumber()
	if d.Decode(&fields) != nil {
		return key
	}
	return jsonText(fields)
}

// jsonText encodes a value that consists of maps, slices, structs and scalars.
func jsonText(v any) string {
	text, err := json.Marshal(v)
	if err != nil {
		panic(err)
	}
	return string(text)
}

// sharedKey is a key of the table, and the spellings that a batch or the keyLog has for it.
type sharedKey struct {
	rows   []*row            // the last record of each spelling
	stored string            // the key as the table stores it
	held   bool              // the table has a row before the batch
	listed map[string]string // the entries of the keyLog before the batch

	// settle sets these.
	entries map[string]string // as listed, after the batch
	writer  *row              // writes the key's row; nil if no record does
	waits   []*row            // the batch's records that begin to wait
}

// separateSpellings decides which record writes each key. It returns the rows to apply, with the deletions first, and the
// keys for saveSpellings. The rows have been parsed, and their keys unified.
func (s *search) separateSpellings(ctx context.Context, all []*row) (rows []*row, keys []*sharedKey, _ error) {
	s.keys.idle = false
	last := map[string]*row{}
	for _, r := range all {
		if !r.out {
			last[r.spelling] = r
		}
	}
	all = slices.DeleteFunc(all, func(r *row) bool { return last[r.spelling] != r })
	stored, err := s.storedKeys(ctx, s.keys.holders, all)
	if err != nil {
		return nil, nil, err
	}
	byKey := map[string]*sharedKey{}
	for i, r := range all {
		k := byKey[r.key]
		if k == nil {
			k = &sharedKey{stored: stored[i][1:], held: stored[i][0] != '!'}
			byKey[r.key] = k
			keys = append(keys, k)
		}
		k.rows = append(k.rows, r)
		r.alike = stored[i][0] == '='
	}
	if err := s.readEntries(ctx, keys); err != nil {
		return nil, nil, err
	}
	for _, k := range keys {
		s.settle(k)
		if k.writer != nil && k.writer.resumed {
			all = append(all, k.writer)
		}
	}
	for _, deletes := range []bool{true, false} {
		for _, r := range all {
			if r.deletes == deletes {
				rows = append(rows, r)
			}
		}
	}
	return rows, keys, nil
}

// storedKeys returns the result of keyed.storedKeys.
func (s *search) storedKeys(ctx context.Context, table string, rows []*row) ([]string, error) {
	ctx, cancel := s.limit(ctx)
	defer cancel()
	query := s.dialect.(keyed).storedKeys(&s.cfg, s.shape.columns, table)
	return sqldb.Texts(s.tx.QueryContext(ctx, query, chunkOf(rows).text()))
}

// holder returns the batch's record for the spelling that holds a key, or nil.
func (s *search) holder(k *sharedKey) *row {
	find := func(f func(*row) bool) *row {
		if i := slices.IndexFunc(k.rows, f); i >= 0 {
			return k.rows[i]
		}
		return nil
	}
	for spelling, record := range k.listed { // order: at most one has no record
		if record == "" {
			return find(func(r *row) bool { return r.spelling == spelling })
		}
	}
	candidate := func(r *row) bool { return r.alike && k.listed[r.spelling] == "" }
	rekeyed := slices.Contains(s.tx.rekeyed, s.Sink) // the table has the sink's own rows, in their former spellings
	allKnown := !s.keys.forms.Incomplete && !rekeyed && (s.tx.joint == nil || !s.hasOtherWriters())
	if r := find(func(r *row) bool { return candidate(r) && r.regular }); r != nil || allKnown {
		return r
	}
	r := find(candidate)
	if r != nil && s.keys.usable && !rekeyed {
		s.keys.warn("a key in an unusual form is taken for that of a row which the table had before the sink tracked spellings; "+
			"if they are two rows, one is lost", "key", r.spelling, "remedy", oneSpelling)
	}
	return r
}

// settle chooses the writer of a key and its next entries, and takes the rows that must not be applied out of the batch.
func (s *search) settle(k *sharedKey) {
	holder, waiting := s.holder(k), map[string]*row{}
	var arrived []string
	k.entries = map[string]string{}
	for spelling, record := range k.listed { // order: it is copied to a map
		if k.held || record != "" { // otherwise something else has deleted the holder's row, such as a cascade
			k.entries[spelling] = record
		}
	}
	for _, r := range k.rows {
		switch {
		case r == holder && !r.deletes:
			k.writer = r
		case r.deletes:
			if r != holder && k.held && holder == nil && len(k.listed) == 0 && s.cfg.Upsert {
				s.keys.warn("a deletion is not applied, because the table has its key in another spelling", "key", r.spelling,
					"remedy", "if that is the same row, delete it, and spell the table's other keys as the stream does")
			}
			delete(k.entries, r.spelling)
			r.out = r != holder
		default:
			k.entries[r.spelling], waiting[r.spelling] = string(r.object), r
			arrived = append(arrived, r.spelling)
		}
	}
	if k.writer == nil && (!k.held || holder != nil && holder.deletes) {
		for _, spelling := range append(slices.Sorted(maps.Keys(k.listed)), arrived...) { // the earlier ones first
			if record, live := k.entries[spelling]; live {
				k.writer = waiting[spelling]
				if k.writer == nil {
					k.writer = s.resume(cmp.Or(holder, k.rows[0]), spelling, record)
				}
				break
			}
		}
	}
	if w := k.writer; w != nil {
		k.entries[w.spelling] = ""
		if w.regular {
			delete(k.entries, w.spelling)
		}
	}
	for _, r := range k.rows {
		if waiting[r.spelling] != nil && r != k.writer {
			s.keepOut(k, r)
		}
	}
}

// resume returns the row for a record that has waited in keysTable. deletion is the batch's record for the same key,
// which normally has deleted the holder.
func (s *search) resume(deletion *row, spelling, record string) *row {
	r := &row{index: deletion.index, offset: deletion.offset, key: deletion.key, object: []byte(record), spelling: spelling, resumed: true}
	r.regular = s.scan.Scan(r.object, s.found) == nil && s.isRegular()
	return r
}

const oneSpelling = "give each key one spelling in the pipeline, and times at most the column's precision"

// keepOut handles a row whose key is held by another spelling. The row waits if the sink is a mirror that allows that
// and can write keysTable, and is refused otherwise.
func (s *search) keepOut(k *sharedKey, r *row) {
	r.out = true
	if s.cfg.Upsert && s.cfg.AllowEqualKeys && s.keys.usable {
		k.waits = append(k.waits, r)
		return
	}
	delete(k.entries, r.spelling)
	remedy := oneSpelling
	if s.cfg.Upsert {
		var steps []string
		if !s.cfg.AllowEqualKeys {
			steps = append(steps, s.cfg.enabling("allow_equal_keys", "AllowEqualKeys"))
		}
		if !s.keys.usable {
			steps = append(steps, s.keys.remedy())
		}
		remedy += "; for the row to wait until the other is deleted, " + strings.Join(steps, ", and ")
	}
	s.refuse(r, "key "+strings.Join(s.cfg.Key, ", ")+": the row would replace another one with a different key, which table "+
		s.cfg.Table+" takes for equal; "+remedy)
}

// admit tests a row that is about to wait, by writing it and rolling back. It refuses the row now if the table would
// not accept it.
func (s *search) admit(ctx context.Context, r *row) error {
	if r.err = s.send(ctx, s.tx, chunkOf([]*row{r}), 1); r.err != nil && !s.refuses(r.err) {
		return r.err
	}
	if err := s.undo(ctx, s.tx, beforePiece, r.err); err != nil {
		return err
	}
	if r.err != nil {
		return s.refuseFailed(ctx, r)
	}
	s.keys.warnOfWaiting("key", r.spelling)
	return nil
}

// saveSpellings writes the entries of the keys after their rows have been applied.
func (s *search) saveSpellings(ctx context.Context, keys []*sharedKey) error {
	for _, k := range keys {
		for _, r := range k.waits {
			if err := s.admit(ctx, r); err != nil {
				return err
			}
		}
	}
	folds := s.shape.folds()
	keys = slices.DeleteFunc(keys, func(k *sharedKey) bool {
		return len(k.listed)+len(k.entries) == 0 && (k.writer == nil || !folds) || k.writer != nil && k.writer.out
	})
	if len(keys) == 0 {
		return nil
	}
	rows := make([]*row, len(keys))
	for i, k := range keys {
		rows[i] = cmp.Or(k.writer, k.rows[0])
	}
	stored, err := s.storedKeys(ctx, s.cfg.Table, rows)
	if err != nil {
		return err
	}
	var changes []keyEntry
	for i, k := range keys {
		mark, now := stored[i][0], stored[i][1:]
		if mark == '!' { // a trigger may have dropped the row
			clear(k.entries)
		} else if mark == '~' && k.writer != nil { // or changed its spelling
			k.entries[k.writer.spelling] = ""
		}
		if now == k.stored && maps.Equal(k.listed, k.entries) {
			continue
		}
		for _, spelling := range slices.Sorted(maps.Keys(k.listed)) {
			changes = append(changes, keyEntry{StoredKey: k.stored, Spelling: spelling, Deleted: true})
		}
		for _, spelling := range slices.Sorted(maps.Keys(k.entries)) {
			changes = append(changes, keyEntry{StoredKey: now, Spelling: spelling, Record: k.entries[spelling]})
		}
	}
	if len(changes) > 0 && !s.keys.usable {
		return s.keys.untracked()
	}
	return s.keys.write(ctx, s.tx, changes...)
}
