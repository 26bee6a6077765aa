package lifecycle

import (
	"slices"
	"time"
)

// DroppedViews decides which of the views that a database has dropped are still maintained. Tools such as dbt drop views
// and create them again, and a view that has been maintained meanwhile needs no fill. The zero value is ready to use.
type DroppedViews struct {
	views []droppedView // the oldest first
	limit int           // the most views that were served when one of these was dropped
}

type droppedView struct {
	name  string
	until time.Time // zero once it is discarded
}

// Drop notes that one of a number of served views is gone, and until when to keep it. Further calls have no effect until
// the view is forgotten. No more views are kept than were served.
func (m *DroppedViews) Drop(name string, until time.Time, served int) {
	if slices.ContainsFunc(m.views, func(v droppedView) bool { return v.name == name }) {
		return
	}
	if len(m.views) == 0 {
		m.limit = 0
	}
	m.limit = max(m.limit, served)
	m.views = append(m.views, droppedView{name: name, until: until})
	for i := range len(m.views) - m.limit {
		m.views[i].until = time.Time{}
	}
}

// Discard ends the time of a view. It stays discarded when the cause is gone.
func (m *DroppedViews) Discard(name string) {
	for i, v := range m.views {
		if v.name == name {
			m.views[i].until = time.Time{}
		}
	}
}

// Forget removes the views that are served again, or that the running version no longer has.
func (m *DroppedViews) Forget(isOver func(name string) bool) {
	m.views = slices.DeleteFunc(m.views, func(v droppedView) bool { return isOver(v.name) })
}

// Kept names the views to maintain.
func (m *DroppedViews) Kept(now time.Time) (names []string) {
	for _, v := range m.views {
		if now.Before(v.until) {
			names = append(names, v.name)
		}
	}
	return names
}
