package file

import (
	"context"
	"errors"
	"io"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/internal/client/archive"
)

var _ emitter.Surveyed = Source{}

// Survey reads the existing files to count their records. As with Ends, a last line without a line end counts. Files
// that no longer exist are not listed. The records have no timestamps.
func (s Source) Survey(ctx context.Context, id string, framing emitter.Framing, env emitter.Env, q emitter.SurveyQuery) ([]emitter.Survey, error) {
	env.OrderMatters = true // for emitter.Survey.Turn
	em, err := s.IgnoreLostLines().Open(id, framing, env)
	if err != nil {
		return nil, err
	}
	e := em.(*Emitter)
	defer e.Close(context.WithoutCancel(ctx)) //nolint:errcheck // nothing has been started
	defer context.AfterFunc(ctx, e.cancel)()  // downloads use the emitter's context
	e.archive = archive.FromContext(ctx).Reader
	for _, p := range q.Saved {
		if p.Topic != "" {
			_ = e.restore(p) // a position with a corrupt identity can still be reset
		}
	}
	if err := e.relist(ctx); err != nil {
		return nil, err
	}
	e.replaying = true // a finite source without objects is not an error here
	e.findOwnOutput(ctx)
	if e.rotates() {
		err = e.followAtStart(ctx, len(q.Saved) == 0)
	} else {
		var files []found
		files, err = e.expand()
		e.bind(files)
	}
	if err != nil {
		return nil, err
	}
	var files []*partition
	for _, g := range e.generations() {
		if !g.gone {
			files = append(files, g.f)
		}
	}
	for i, f := range e.inSequence(files) {
		f.turn = i
	}
	var all []emitter.Survey
	for _, f := range files {
		found := emitter.Unasked(f.id, nil)
		if !q.SkipsCounts {
			found = e.survey(ctx, f)
		}
		found.IsFile = true
		found.Turn = f.turn
		found.AnyOrder = s.onArrival
		if info, err := e.source.tree.Stat(f.path); err == nil && info.Size() > 0 {
			found.Modified = info.ModTime()
		}
		all = append(all, found)
	}
	return all, nil
}

// HadBytesAfter reports whether at least a part of a record was known to follow a position when its batch was planned.
func (*Emitter) HadBytesAfter(p batch.Position) bool {
	id, err := parseIdentity(p.Identity)
	return err == nil && id.more
}

// HasRecordAfter reports whether a record may follow a position now. A last line without a line end is one, unless it is
// only a part of a JSON value. So is whatever cannot be read. The emitter must not be open.
func (e *Emitter) HasRecordAfter(ctx context.Context, p batch.Position) bool {
	if e.restore(p) != nil {
		return true
	}
	if e.source.inBucket {
		return !e.parts[p.Partition].wasReadToEnd
	}
	c := e.parts[p.Partition].cut
	defer e.closeCutter(c)
	for c.next <= p.Next {
		_, err := c.cut(ctx, growing)
		if errors.Is(err, io.EOF) {
			return c.waits != forNothing && !c.endsWithinJSON()
		}
		if err != nil {
			break
		}
	}
	return true
}

func (e *Emitter) survey(ctx context.Context, f *partition) emitter.Survey {
	if err := check(e.source.tree, f.path); err != nil {
		return emitter.Unasked(f.id, f.located("survey", f.id, batch.NoOffset, err))
	}
	invalid := e.resume(ctx, f)
	if batch.CodeOf(invalid) == batch.CodeFileChanged {
		f.form = nil // the file has other content now
		f.wasReadToEnd = false
	} else {
		invalid = nil // count reports any other error
	}
	n := f.acked
	if !f.wasReadToEnd {
		var err error
		if n, err = e.count(ctx, f, final); err != nil {
			return emitter.Unasked(f.id, err)
		}
	}
	if invalid != nil && e.source.inBucket { // a reset then stores the new version
		f.form, _, _ = e.source.begin(ctx, f.path)
	}
	s := emitter.Survey{Partition: f.id, End: n, LogEnd: n, At: -1, Invalid: invalid}
	if f.form != nil {
		form := *f.form
		form.at = fingerprint{}
		if e.source.inBucket {
			form.head = fingerprint{}
		}
		s.Numbering = form.String()
	}
	return s
}
