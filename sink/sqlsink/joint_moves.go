package sqlsink

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/decimal"
	"github.com/tridentd/tridentd/internal/base/sorting"
	"github.com/tridentd/tridentd/internal/format/jsonscan"
	"github.com/tridentd/tridentd/sink"
)

// A row moves if one sink, the giver, deletes it and another, the taker, writes it in the same batch. The deletion is left
// out, and the taker's update gives the columns that only the giver writes their defaults. A taker that has
// the row already (sinkport.Member.Delivered) writes it again.

// findMoves sets member.moved of a giver, and adds to member.taken of its takers.
func (j *joint) findMoves(giver *member) error {
	peers := j.peersOf(giver)
	if len(peers) == 0 {
		return nil
	}
	deleted, err := giver.deletedKeys()
	if err != nil || len(deleted) == 0 {
		return err
	}
	takers := map[string][]*member{}
	for _, peer := range peers {
		written := map[string]bool{} // by the last record of each key
		for _, r := range peer.output.All() {
			if key := peer.keyText(r); deleted[key] {
				written[key] = r.Value != nil && !peer.lacks[key]
			}
		}
		if err := peer.output.Err(); err != nil {
			return err
		}
		for key, stays := range written { // order: each key has its own list
			if stays {
				takers[key] = append(takers[key], peer)
			}
		}
	}
	for key := range takers { // order: the keys are independent
		giver.give(key, takers[key])
	}
	return nil
}

// give records that the row with a key moves from m to takers. The first taker resets the columns that m writes and no
// taker does.
func (m *member) give(key string, takers []*member) {
	m.moved[key] = true
	for _, taker := range takers {
		if _, listed := taker.taken[key]; taker.delivered && !listed {
			taker.taken[key] = nil
		}
	}
	taken := takers[0].taken
	for _, column := range m.cfg.Columns {
		writes := func(taker *member) bool { return slices.Contains(taker.cfg.Columns, column) }
		if !slices.ContainsFunc(takers, writes) && !slices.Contains(taken[key], column) {
			taken[key] = append(taken[key], column)
		}
	}
}

// giveUp handles refused rows of a delivered member. It fails unless bad records may be skipped. If they may, the table
// has usually refused the same rows before, so it records them in m.lacks, and the other sink's deletion applies.
func (m *member) giveUp(refused []sink.Refusal, skips bool) error {
	if !skips {
		return batch.NewError(batch.Permanent, batch.CodeBadRecord, "write",
			fmt.Errorf("table %s refuses what remains of a row that one sink deletes and sink %s still has: %s",
				m.cfg.Table, m.cfg.Sink, refused[0].Cause),
			"change the table so that it accepts the row of either sink alone, and start again")
	}
	m.cfg.Logger.Warn("rows that another sink deletes are removed, because the table refuses this sink's version of them",
		"table", m.cfg.Table, "rows", len(refused), "error", refused[0].Cause)
	index := 0
	for _, r := range m.output.All() {
		if len(refused) > 0 && refused[0].Index == index {
			m.lacks[m.keyText(r)] = true
			refused = refused[1:]
		}
		index++
	}
	return m.output.Err()
}

// moveSteps returns a step for each list of columns in m.taken.
func (m *member) moveSteps() (steps []step) {
	for _, resets := range m.taken { // order: sorted below
		if !slices.ContainsFunc(steps, func(st step) bool { return slices.Equal(st.resets, resets) }) {
			steps = append(steps, step{member: m, writes: true, resets: resets})
		}
	}
	sorting.Sort(steps, func(a, b step) int { return slices.Compare(a.resets, b.resets) })
	return steps
}

// setResets makes the sink's updates also set the given columns, which it does not write, to their defaults.
func (s *Sink) setResets(columns []string) {
	s.cfg.resets = columns
	s.setStatements(&s.shape)
}

// peersOf returns the other members that write to the table of m by the same key.
func (j *joint) peersOf(m *member) []*member {
	return slices.DeleteFunc(slices.Concat(j.members, j.delivered), func(o *member) bool {
		return o.Sink == m.Sink || !m.hasRowsOf(o.Sink)
	})
}

// hasRowsOf reports whether two sinks of a database write to one table by the same key.
func (s *Sink) hasRowsOf(o *Sink) bool {
	return o.shape.relation == s.shape.relation && sameNames(o.cfg.Key, s.cfg.Key)
}

func sameNames(a, b []string) bool {
	return slices.Equal(slices.Sorted(slices.Values(a)), slices.Sorted(slices.Values(b)))
}

// keyOverhead is about how many bytes the maps of findMoves take for a key, besides its text.
const keyOverhead = 256

// deletedKeys returns the keys whose last record is a deletion. If it leaves out those that do not fit in memory, it sets
// m.overflows.
func (m *member) deletedKeys() (map[string]bool, error) {
	deleted, stream := map[string]bool{}, m.output.Stream
	var size int64
	for _, r := range m.output.All() {
		if r.Value != nil {
			if !m.hasEachKeyOnce() && len(deleted) > 0 {
				delete(deleted, m.keyText(r))
			}
			continue
		}
		if key := m.keyText(r); key != "" && !deleted[key] && !m.relabeling.skips(r) {
			deleted[key] = true
			size += int64(len(key)) + keyOverhead
		}
		switch {
		case stream == nil || stream.Room == 0 || size <= stream.Room:
		case m.hasEachKeyOnce():
			m.overflows = true
			return deleted, nil
		default:
			return nil, m.tooManyDeletions()
		}
	}
	return deleted, m.output.Err()
}

func (m *member) tooManyDeletions() error {
	return batch.NewError(batch.Permanent, batch.CodeBatchTooLarge, "write",
		fmt.Errorf("several sinks change table %s, and the keys that the batch deletes do not fit in memory", m.cfg.Table),
		"raise memory_limit, or lower batch.max_records")
}

// writtenKeys is keyChunks for the keys whose last record is not a deletion.
func (m *member) writtenKeys(send func(keys string) error) (err error) {
	var deleted map[string]bool
	if !m.hasEachKeyOnce() {
		if deleted, err = m.deletedKeys(); err != nil {
			return err
		}
	}
	stays := func(r *sink.Record) bool {
		if r.Value == nil || len(deleted)+len(m.lacks) == 0 {
			return r.Value != nil
		}
		key := m.keyText(r)
		return !deleted[key] && !m.lacks[key]
	}
	return m.keyChunks(stays, send)
}

// keyChunks calls send with JSON arrays that hold the keys of the selected records. It leaves out invalid records.
func (m *member) keyChunks(selects func(*sink.Record) bool, send func(keys string) error) error {
	var keys chunk
	for _, r := range m.output.All() {
		if !selects(r) {
			continue
		}
		if _, err := m.object(r); err != nil {
			continue
		}
		key := m.foundKey()
		if keys.rows >= m.pieces.rows() || !keys.hasRoom(key) {
			if err := send(keys.text()); err != nil {
				return err
			}
			keys.reset()
		}
		keys.add(key, false)
	}
	if err := m.output.Err(); err != nil || keys.rows == 0 {
		return err
	}
	return send(keys.text())
}

// keyText returns the key of a record in the same form for all sinks of a table. It is empty for an invalid record.
func (s *Sink) keyText(r *sink.Record) string {
	if _, err := s.object(r); err != nil {
		return ""
	}
	fields := make(map[string]string, len(s.shape.key))
	for _, i := range s.shape.key {
		fields[s.cfg.Columns[i]] = s.storedText(s.shape.columns[i], s.found[i])
	}
	return jsonText(fields)
}

// storedText returns a field as JSON. A number and a string that the column stores alike have the same text.
func (s *Sink) storedText(c Column, f jsonscan.Field) string {
	if f.Kind == jsonscan.Number && s.storesText(c) {
		f.Kind = jsonscan.String
	}
	if s.storesNumbers(c) {
		if number, err := decimal.ParseBytes(f.Raw); err == nil {
			return number.String()
		}
	}
	return spellingOf(string(appendField(nil, f)))
}

func (s *Sink) storesText(c Column) bool {
	if s.cfg.Path != "" {
		return affinityOf(c.Type) == text
	}
	return c.BaseType() == "text" || strings.HasPrefix(c.BaseType(), "character varying")
}

var numberTypes = regexp.MustCompile(`^(smallint|integer|bigint|numeric|real|double precision)\b[^\[]*$`)

func (s *Sink) storesNumbers(c Column) bool {
	if s.cfg.Path != "" {
		return affinityOf(c.Type) != text && affinityOf(c.Type) != none
	}
	return numberTypes.MatchString(c.BaseType())
}

// hasOtherWriters reports whether another sink of the connection writes to the same table.
func (s *Sink) hasOtherWriters() bool {
	writes := func(o *Sink) bool { return o.shape.identity == s.shape.identity && o.address() == s.address() }
	return slices.ContainsFunc(s.earlier, writes) || slices.ContainsFunc(s.later, writes)
}
