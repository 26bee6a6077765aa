package notice

import (
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/remedy"
	"github.com/tridentd/tridentd/internal/base/safetext"
	"github.com/tridentd/tridentd/internal/plan"
)

const (
	// maxCauses is the number of distinct cause texts that are counted separately. Further ones are counted together
	// for each step.
	maxCauses = 20
	// logEvery is the least time between two warnings about one cause.
	logEvery = time.Minute
	// maxCauseBytes is how much of a cause is compared and shown.
	maxCauseBytes = 300
)

// Rejections counts the rejected rows of one cause. engine.Rejections documents its fields.
type Rejections struct {
	Kind        string
	Step        string
	Count       int64
	DeadLetters bool
	Cause       string
	Location    string
	Remedy      string
}

// shape is what rows with the same cause have in common.
type shape struct {
	kind       plan.RejectKind
	step, text string
	remedy     string // of a row that is not bad
	deadLetter bool
}

type cause struct {
	Rejections
	logged   int64 // Count at the last warning
	loggedAt time.Time

	isPlainlyLate bool   // the rows are late, and have no remedy of their own
	source        string // of the first row; empty if that came from a stage
}

// isDue reports whether the cause is new, or has occurred again and has not been logged for the given time.
func (c *cause) isDue(now time.Time, pause time.Duration) bool {
	return c.Count > c.logged && (c.logged == 0 || now.Sub(c.loggedAt) >= pause)
}

// Rejected counts a rejected row. It is called for one row at a time.
func (b *Board) Rejected(at plan.Origin, r *plan.Rejected, deadLetter bool) {
	text := r.Cause
	if len(text) > maxCauseBytes {
		text = strings.ToValidUTF8(text[:maxCauseBytes], "") + "…"
	}
	s := shape{kind: r.Kind, step: r.Step, deadLetter: deadLetter}
	if r.Kind == plan.RejectBad {
		_, reason := r.PartsOfCause()
		s.text = fingerprint(reason[:min(len(reason), maxCauseBytes)])
	} else {
		s.remedy = r.Remedy
	}
	b.mu.Lock()
	c := b.byShape[s]
	if c == nil && len(b.causes) >= maxCauses && s.text != "" {
		s.text, text = "", "various causes, such as: "+text
		c = b.byShape[s]
	}
	if c != nil {
		c.Count++
	}
	b.mu.Unlock()
	if c != nil {
		return
	}
	c = &cause{Rejections: Rejections{
		Kind: string(r.Kind), Step: r.Step, Count: 1, DeadLetters: deadLetter,
		Cause: safetext.EscapeLine(text), Location: safetext.EscapeLine(b.locate(at)),
		Remedy: b.remedyOf(r),
	}}
	c.isPlainlyLate = r.Kind == plan.RejectLate && r.Remedy == ""
	if at.Offset != batch.NoOffset {
		c.source = at.Partition.Source
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.byShape[s] = c
	b.causes = append(b.causes, c)
}

// remedyOf returns the row's own remedy, or else the one for its kind.
func (b *Board) remedyOf(r *plan.Rejected) string {
	switch {
	case r.Remedy != "":
		return r.Remedy
	case r.Kind == plan.RejectLate:
		return remedy.Late.Spell(b.plan.Load().Speller())
	case r.Kind == plan.RejectFuture:
		return remedy.Future.Spell(b.plan.Load().Speller())
	}
	return ""
}

func (b *Board) locate(at plan.Origin) string {
	if at.Offset == batch.NoOffset {
		return phrase.Stage(at.Partition.Source).Spell(b.plan.Load().Speller())
	}
	if p := b.plan.Load(); slices.Contains(p.DatabaseTables(), at.Partition.Source) {
		return p.NamePartition(at.Partition) // the cause has the row's key
	}
	if b.cfg.Locate != nil {
		if where := b.cfg.Locate(at); where != "" {
			return where
		}
	}
	return fmt.Sprintf("%s offset %d", at.Partition, at.Offset)
}

// fingerprint returns a text that is equal for errors that probably differ only in their data. Errors can come from any
// library or user function, so it assumes no particular wording. It drops quoted text and words with digits, except for
// a label such as "line2:".
func fingerprint(cause string) string {
	if first := strings.IndexAny(cause, `"'`+"`{["); first >= 0 {
		last := max(first, strings.LastIndexAny(cause, `"'`+"`}]"))
		cause = cause[:first] + cause[last+1:]
	}
	var b strings.Builder
	for word := range strings.FieldsSeq(cause) {
		isLabel := strings.HasSuffix(word, ":") && strings.IndexFunc(word, unicode.IsLetter) == 0
		if isLabel || !strings.ContainsAny(word, "0123456789") {
			b.WriteString(word)
			b.WriteByte(' ')
		}
	}
	return b.String()
}

// Committed logs the causes that are new, or that have occurred again and have not been logged for a while.
func (b *Board) Committed() {
	now := b.cfg.Now()
	if b.hasCause(func(c *cause) bool { return c.isDue(now, logEvery) }) {
		b.followStalls()
		b.logRejected(logEvery)
	}
}

func (b *Board) hasCause(matches func(*cause) bool) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return slices.ContainsFunc(b.causes, matches)
}

// followStalls gives late rows the remedy of the stall that they cause, while it lasts. A longer lateness would not help.
func (b *Board) followStalls() {
	if b.cfg.LateRemedies == nil || !b.hasCause(func(c *cause) bool { return c.isPlainlyLate }) {
		return
	}
	remedies := b.cfg.LateRemedies()
	p := b.plan.Load()
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, c := range b.causes {
		if !c.isPlainlyLate {
			continue
		}
		c.Remedy = remedy.Late.Spell(p.Speller())
		for _, s := range p.Sources {
			if advice, isStalled := remedies[s.ID]; isStalled && (c.source == s.ID || c.source == "") {
				c.Remedy = advice
			}
		}
	}
}

func (b *Board) logRejected(pause time.Duration) {
	var due []Rejections
	now := b.cfg.Now()
	b.mu.Lock()
	for _, c := range b.causes {
		if c.isDue(now, pause) {
			c.logged, c.loggedAt = c.Count, now
			due = append(due, c.Rejections)
		}
	}
	b.mu.Unlock()
	for _, r := range due {
		args := []any{"kind", r.Kind, "step", r.Step, "example", r.Location + ": " + r.Cause, "kept_in", "_rejected"}
		if r.DeadLetters {
			args[len(args)-1] = plan.DeadLettersSink
		}
		if r.Remedy != "" {
			args = append(args, "remedy", r.Remedy)
		}
		b.cfg.Logger.Warn("rejected "+phrase.Count(r.Count, "row", "rows")+" so far", args...)
	}
}
