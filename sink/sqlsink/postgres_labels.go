package sqlsink

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/format/jsonscan"
	"github.com/tridentd/tridentd/sink"
)

// ALTER TYPE ... RENAME VALUE changes the rows of a mirror's table at once, and makes the old name invalid. The stream
// follows later: it may still write the old name, and then one batch deletes the rows under that name and writes them under
// the new one. So the sink records the name by which the stream knows each label, and translates it up to that batch.
// The table refuses any other unknown name, also in a deletion, whose row may exist under a new name.

// enumLabels maps the name of an enum, and then the name of a label, to the label's OID.
type enumLabels map[string]map[string]string

func (l enumLabels) equal(other enumLabels) bool { return maps.EqualFunc(l, other, maps.Equal) }

// errLabelsAltered is transient, because the next attempt reads the labels again.
var errLabelsAltered = errors.New("the labels of an enum were altered while the batch was written")

// readLabels returns the labels of those columns that are enums.
func readLabels(ctx context.Context, q Queryer, columns []Column) (labels enumLabels, _ error) {
	var types []string
	for _, c := range columns {
		types = append(types, c.BaseType())
	}
	var text string
	err := q.QueryRowContext(ctx, `SELECT coalesce(json_object_agg(name, labels), '{}')::text FROM unnest($1::text[]) name,
LATERAL (SELECT json_object_agg(enumlabel, oid::text) FROM pg_enum WHERE enumtypid = to_regtype(name)) e (labels)
WHERE labels IS NOT NULL`, types).Scan(&text)
	if err == nil {
		err = json.Unmarshal([]byte(text), &labels)
	}
	return labels, err
}

// label is a name in an enum.
type label struct{ enum, name string }

// keyDigest is a hash of a key. Sets hold it instead of the key, to save memory.
type keyDigest [16]byte

func digestOf(key []byte) keyDigest {
	sum := sha256.Sum256(key)
	return keyDigest(sum[:])
}

// relabeling says how the records of one output are translated.
type relabeling struct {
	renamed map[label]string   // the new names, by the old ones
	used    map[label]bool     // the valid names that the output has; complete only if a label has been renamed
	skipped map[keyDigest]bool // the deletions that are left out, by Record.Key
}

func (l *relabeling) skips(r *sink.Record) bool {
	return r.Value == nil && len(l.skipped) > 0 && l.skipped[digestOf(r.Key)]
}

// foundLabel returns the value of a column in s.found, if that is an enum and not null.
func (s *Sink) foundLabel(column int) (_ label, ok bool) {
	enum := s.shape.columns[column].BaseType()
	if s.shape.labels[enum] == nil {
		return label{}, false
	}
	kind, name := spelled(s.found[column])
	return label{enum, string(name)}, kind == "string"
}

// translateLabels replaces the old names in s.found, and reports whether there were any.
func (s *Sink) translateLabels(deletes bool) (changed bool) {
	if len(s.relabeling.renamed) == 0 {
		return false
	}
	for i := range s.shape.columns {
		old, isLabel := s.foundLabel(i)
		name, isRenamed := s.relabeling.renamed[old]
		if !isLabel || !isRenamed {
			continue
		}
		if !deletes && s.relabeling.used[label{old.enum, name}] && slices.Contains(s.shape.key, i) {
			continue // the stream has rows under both names, and one must not replace another
		}
		quoted := jsonText(name)
		s.found[i] = jsonscan.Field{Kind: jsonscan.String, Raw: []byte(quoted[1 : len(quoted)-1]), Escaped: true}
		changed = true
	}
	return changed
}

// followLabels sets s.relabeling for an output, and records the names that the stream has afterwards.
func (s *Sink) followLabels(ctx context.Context, tx *transaction, out *sink.Output) error {
	s.relabeling = relabeling{used: map[label]bool{}, skipped: map[keyDigest]bool{}}
	if len(s.shape.labels) == 0 {
		return nil
	}
	known, err := s.loadLabels(ctx, tx)
	if err != nil {
		return err
	}
	if err := s.checkReusedNames(ctx, tx, known); err != nil {
		return err
	}
	renamed, outdated := map[label]string{}, map[label]string{}
	next := streamNames{}
	for enum, labels := range s.shape.labels { // order: maps are made
		for name, oid := range labels { // order: likewise
			was, isKnown := known[oid]
			next[oid] = streamName{Name: name, Former: was.Former}
			if was.Former != "" && labels[was.Former] == "" {
				outdated[label{enum, was.Former}] = name
			}
			if isKnown && labels[was.Name] == "" {
				renamed[label{enum, was.Name}] = name
			}
		}
	}
	if len(renamed) > 0 {
		s.noteUsedLabels(out)
	}
	for old, name := range renamed { // order: each has its own entry
		oid := s.shape.labels[old.enum][name]
		next[oid] = known[oid]
		if s.relabeling.used[label{old.enum, name}] {
			next[oid] = streamName{Name: name, Former: old.name}
		}
	}
	maps.Copy(outdated, renamed)
	deleted, err := s.outdatedDeletions(out, outdated)
	if err != nil {
		return err
	}
	s.relabeling.renamed = renamed
	if err := s.skipDeletions(out, deleted); err != nil || maps.Equal(known, next) {
		return err
	}
	return s.saveStreamNames(ctx, tx, next)
}

// noteUsedLabels sets relabeling.used. It must be called before relabeling.renamed is set.
func (s *Sink) noteUsedLabels(out *sink.Output) {
	for _, r := range out.All() {
		if _, err := s.object(r); err != nil {
			continue
		}
		for i := range s.shape.columns {
			if l, ok := s.foundLabel(i); ok && s.shape.labels[l.enum][l.name] != "" {
				s.relabeling.used[l] = true
			}
		}
	}
}

// outdatedDeletions finds the deletions whose key has an outdated label. It maps the digest of each translated key to
// the digest of its Record.Key. It must be called before relabeling.renamed is set.
func (s *Sink) outdatedDeletions(out *sink.Output, outdated map[label]string) (map[keyDigest]keyDigest, error) {
	const bytesPerKey = 96 // here and in relabeling.skipped
	deleted := map[keyDigest]keyDigest{}
	if len(outdated) == 0 {
		return deleted, nil
	}
	isOutdated := func(column int) bool {
		l, isLabel := s.foundLabel(column)
		_, is := outdated[l]
		return isLabel && is
	}
	for _, r := range out.All() {
		if r.Value != nil {
			continue
		}
		if _, err := s.object(r); err != nil || !slices.ContainsFunc(s.shape.key, isOutdated) {
			continue
		}
		s.relabeling.renamed = outdated
		deleted[digestOf([]byte(s.keyText(r)))] = digestOf(r.Key)
		s.relabeling.renamed = nil
		if out.Stream != nil && out.Stream.Room > 0 && int64(len(deleted))*bytesPerKey > out.Stream.Room {
			return nil, batch.NewError(batch.Permanent, batch.CodeBatchTooLarge, "write",
				fmt.Errorf("a label in the key of table %s was renamed, and the keys of its rows do not fit in memory", s.cfg.Table),
				"raise memory_limit")
		}
	}
	return deleted, out.Err()
}

// skipDeletions sets relabeling.skipped. A row that the output deletes under its old name and writes under the new one is
// only updated, so that it keeps its other columns and the rows that refer to it.
func (s *Sink) skipDeletions(out *sink.Output, deleted map[keyDigest]keyDigest) error {
	if len(deleted) == 0 {
		return nil
	}
	for _, r := range out.All() {
		if r.Value == nil {
			continue
		}
		if deletion, ok := deleted[digestOf([]byte(s.keyText(r)))]; ok {
			s.relabeling.skipped[deletion] = true
		}
	}
	return out.Err()
}
