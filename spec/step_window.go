package spec

import (
	"cmp"
	"strconv"
	"strings"

	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/windowop"
	"github.com/tridentd/tridentd/window"
)

func windowKind() stepKind {
	return stepKind{field: windowField(), role: roleWindow, parse: func(_ *modeler, st *stepDecl, _ *node) stepOp {
		st.lates[0] = st.n.get("late")
		return &windowStep{stepDecl: st}
	}}
}

func windowField() *field {
	return &field{name: "window", kind: kindObject, operator: true, doc: "Sorts the rows into windows; the aggregate that follows keeps one row for each window and group. By event time a row is late, and goes to `_rejected`, if no window that it lies in ends after the watermark that the batch before left.", fields: []*field{
		{name: "tumbling", kind: kindDuration, operator: true, min: 1, example: "tumbling: 1h", doc: "Windows of this length, one behind the other. They are aligned to 1970-01-01T00:00:00Z."},
		{name: "sliding", kind: kindDuration, operator: true, min: 1, example: "sliding: 1h", doc: "Windows of this length, of which one begins every so often (`every`)."},
		{name: "session", kind: kindDuration, operator: true, min: 1, example: "session: 30m", doc: "Windows that the rows of a group make: rows less than this far apart belong together. A window begins at its first row's time and ends this long after that of its last."},
		{name: "count", kind: kindInt, operator: true, min: 1, example: "count: 100", doc: "Windows of so many rows of a group, in the order in which they are read."},
		{name: "every", kind: kindString, def: "none", example: "every: 5m", doc: "How often a sliding window begins, a duration; with `count`, every how many rows one does."},
		{name: "offset", kind: kindDuration, def: "0s", doc: "Moves the borders of tumbling and sliding windows."},
		{name: "zone", kind: kindString, def: "UTC", example: "zone: Europe/Berlin", doc: "The time zone whose clocks show the borders of tumbling and sliding windows: days begin at midnight there, and have 23 or 25 hours when the clocks change."},
		{name: "by", kind: kindEnum, enum: []string{"event", "batch"}, def: "event", doc: "The time that tumbling and sliding windows and sessions go by: the rows' own (`time` of the source), or the batches' clock, by which nothing is late."},
		{name: "late", kind: kindName, def: "none", doc: "The name of a stream that late rows go to, instead of `_rejected`: other streams can begin at it. For windows that go by event time."},
		{name: "retention", kind: kindDuration, def: "7d", min: 1, doc: "How long a closed window's rows are kept, in batch time; for sessions, in event time."},
	}}
}

type windowStep struct {
	*stepDecl
	windows *windowop.Windows // set by check
}

func (s *windowStep) text() string {
	op, arg := s.n.operator()
	text := "window " + op + " "
	if op == "count" {
		text += strconv.FormatInt(arg.num, 10)
	} else {
		text += arg.dur.String()
	}
	if n := s.n.get("every"); n != nil {
		if d, err := parseDuration(n.text); err == nil && op == "sliding" {
			text += " every " + d.String()
		} else {
			text += " every " + n.text
		}
	}
	if n := s.n.get("offset"); n != nil {
		text += " offset " + n.dur.String()
	}
	if n := s.n.get("zone"); n != nil {
		text += " zone " + n.text
	}
	if n := s.n.get("by"); n.str() == "batch" {
		text += " by batch time"
	}
	if n := s.n.get("late"); n != nil {
		text += " late to " + n.text
	}
	if n := s.n.get("retention"); n != nil {
		text += " kept " + n.dur.String()
	}
	return text
}

func (s *windowStep) definition() string {
	text, _, _ := strings.Cut(s.text(), " kept ")
	text, _, _ = strings.Cut(text, " late to ")
	return text
}

func (s *windowStep) check(c *typeChecker, p *path) {
	p.window = nil
	shape, ok := s.shape(c.reporter)
	if ok {
		shape, ok = s.applyOptions(c.reporter, shape)
	}
	if !ok {
		return
	}
	p.window, s.windows = s, &windowop.Windows{Shape: shape, Retention: plan.DefaultRetention}
	if n := s.n.get("retention"); n != nil {
		s.windows.Retention = n.dur
	}
	if s.windows.ByEventTime() {
		c.needsTime("a window", s.stepDecl, p)
	} else if late := s.lates[0]; late != nil {
		c.add(late.at, "", "nothing is late by batch time")
	}
}

// shape reads the kind and the size of the windows. ok is false if a problem has been reported.
func (s *windowStep) shape(r *reporter) (shape window.Windows, ok bool) {
	op, arg := s.n.operator()
	switch every := s.n.get("every"); {
	case op == "":
	case op == "sliding" && every == nil:
		r.add(arg.keyAt, "as in {sliding: 1h, every: 5m}", "sliding needs every")
	case op == "sliding":
		d, err := parseDuration(every.text)
		if err != nil || d <= 0 || d > arg.dur {
			r.add(every.at, "", "every must be a duration above 0 of at most %s, the windows' length", arg.text)
			break
		}
		shape = window.Sliding(arg.dur, d)
		if err = shape.Validate(); err != nil {
			r.add(every.at, "", "%v", err)
		}
		return shape, err == nil
	case op == "count" && every == nil:
		return window.SlidingCount(arg.num, arg.num), true
	case op == "count":
		n, err := strconv.ParseInt(every.text, 10, 64)
		if err != nil || n < 1 || n > arg.num {
			r.add(every.at, "", "every must be a number of rows from 1 to %d, those of a window", arg.num)
			break
		}
		return window.SlidingCount(arg.num, n), true
	case every != nil:
		r.add(every.keyAt, "every is for sliding and count", "%s windows follow each other", op)
	case op == "session":
		return window.Session(arg.dur), true
	default:
		return window.Tumbling(arg.dur), true
	}
	return shape, false
}

// applyOptions applies the settings by, offset and zone. ok is false if a problem has been reported.
func (s *windowStep) applyOptions(r *reporter, shape window.Windows) (_ window.Windows, ok bool) {
	offset, zone, by := s.n.get("offset"), s.n.get("zone"), s.n.get("by")
	switch n := cmp.Or(offset, zone); {
	case n != nil && shape.Kind() != window.OfTime:
		r.add(n.keyAt, "", "%s is for tumbling and sliding windows", n.field.name)
		return shape, false
	case shape.Kind() == window.OfCount && s.lates[0] != nil:
		r.add(s.lates[0].keyAt, "", "nothing is late in windows of rows")
		return shape, false
	case shape.Kind() == window.OfCount && by != nil:
		r.add(by.keyAt, "", "windows of rows go by no time")
		return shape, false
	case by.str() == "batch":
		shape = shape.ByBatchTime()
	}
	if offset != nil {
		if shape = shape.Offset(offset.dur); shape.Validate() != nil {
			limit := "the window, " + s.n.get("tumbling").str()
			if shape.Slide() != 0 {
				limit = "every, " + s.n.get("every").text
			}
			r.add(offset.at, "", "the offset %s must be less than %s", offset.text, limit)
			return shape, false
		}
	}
	if zone != nil {
		shape = shape.Zone(zone.text)
		if err := shape.Validate(); err != nil {
			r.add(zone.at, "", "%v", err)
			return shape, false
		}
	}
	return shape, true
}
