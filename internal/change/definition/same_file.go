package definition

import (
	"slices"

	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/pebblestate"
)

// OnlyFollowed reports whether a store has got from one plan to another by importing views or adopting types, and not by
// an edit of its file.
func OnlyFollowed(earlier, later pebblestate.Plan) (bool, error) {
	was, err := Decode(earlier.Definition)
	if err != nil {
		return false, undecodable(earlier.Sum, err)
	}
	is, err := Decode(later.Definition)
	if err != nil {
		return false, undecodable(later.Sum, err)
	}
	return onlyFollows(&was, &is), nil
}

// FollowsDatabase reports whether a change only imports views or adopts types, and is not an edit of the file.
func (c *Change) FollowsDatabase() bool {
	is := c.Is
	is.Script = c.Plan.Script()
	return onlyFollows(&c.Was, &is)
}

func onlyFollows(was, is *plan.Definition) bool {
	followed := !was.Import.Equal(is.Import) || !slices.Equal(was.Adopted, is.Adopted)
	return followed && sameFile(was, is)
}

// sameFile reports whether two stored definitions have the same statements and destinations.
func sameFile(was, is *plan.Definition) bool {
	if was.Import != nil && is.Import != nil && was.Import.File == is.Import.File {
		return true
	}
	// That digest also changes when a process runs the stored script, whose text is not that of the file.
	hasMoved := func(s plan.QuerySink) bool {
		old := was.Sink(s.Name)
		return old != nil && old.Destination != s.Destination
	}
	return was.Script != nil && slices.Equal(was.Script, is.Script) && !slices.ContainsFunc(is.Sinks, hasMoved)
}
