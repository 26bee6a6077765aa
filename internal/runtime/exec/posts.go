package exec

import (
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/inbox"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/txstate"
)

// newPosts returns the emitter of a source to which clients post records. It returns nil for any other source, and in a
// replay or a test, which bring their own emitters.
func (p *planner) newPosts(s *plan.Source, saved []txstate.SavedPosition) emitter.Emitter {
	if s.Posted == nil || p.cfg.Overrides.Sources != nil {
		return nil
	}
	posts := inbox.NewPosts(inbox.PostsConfig{
		Source: s, Saved: saved, DB: p.db, Wake: p.sources.signalInput, Now: p.cfg.Now,
		Buffer: p.cfg.Limits.Fetched / int64(len(p.plan.Sources)),
	})
	p.sources.posts = append(p.sources.posts, posts)
	return posts
}

// postedInputOf returns what is written with a batch about the posted records that it has read.
func (s *sources) postedInputOf(b *batch.Batch) (input []pebblestate.Input) {
	for _, posts := range s.posts {
		if own, ok := posts.InputOf(b.Ranges); ok {
			input = append(input, own)
		}
	}
	return input
}

// Posts returns the emitter that takes the posts to a source, or nil.
func (x *Executor) Posts(source string) *inbox.Posts {
	if i := slices.IndexFunc(x.sources.posts, func(p *inbox.Posts) bool { return p.ID() == source }); i >= 0 {
		return x.sources.posts[i]
	}
	return nil
}
