package yaml

import (
	"cmp"
	"strconv"
	"strings"

	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/window"
)

func windowKind() stepKind {
	return stepKind{field: windowField(), role: roleWindow, parse: func(_ *modeler, st *stepDecl, _ *node) stepOp {
		st.lates[0] = st.n.get("late")
		return &windowStep{stepDecl: st}
	}}
}

func windowField() *field {
	return &field{name: "window", kind: kindObject, operator: true, doc: "Assigns rows to windows; the next aggregate keeps one row per window and group. In event time, a row is late and goes to `_rejected` if none of its windows ends after the previous batch's watermark.", fields: []*field{
		{name: "tumbling", kind: kindDuration, operator: true, min: 1, example: "tumbling: 1h", doc: "Consecutive windows of this length, aligned to 1970-01-01T00:00:00Z."},
		{name: "sliding", kind: kindDuration, operator: true, min: 1, example: "sliding: 1h", doc: "Windows of this length, starting at intervals of `every`."},
		{name: "session", kind: kindDuration, operator: true, min: 1, example: "session: 30m", doc: "The session gap: a group's rows less than this far apart share a window. It spans from the first row to the last row plus the gap."},
		{name: "count", kind: kindInt, operator: true, min: 1, example: "count: 100", doc: "Windows of N rows per group, in read order."},
		{name: "every", kind: kindString, def: "none", example: "every: 5m", doc: "The slide: a duration for `sliding`, a number of rows for `count`."},
		{name: "offset", kind: kindDuration, def: "0s", doc: "Shifts tumbling and sliding window boundaries."},
		{name: "zone", kind: kindString, def: "UTC", example: "zone: Europe/Berlin", doc: "The time zone of tumbling and sliding windows. Days start at local midnight, and last 23 or 25 hours when clocks change."},
		{name: "by", kind: kindEnum, enum: []string{"event", "batch"}, def: "event", doc: "Whether time windows use event time (the source's `time`) or the batch timestamp, under which no row is late."},
		{name: "late", kind: kindName, def: "none", doc: "A stream that receives late rows instead of `_rejected`; other streams can read it. Event time only."},
		{name: "retention", kind: kindDuration, def: "7d", min: 1, doc: "How long closed windows are kept, in batch time (event time for sessions)."},
	}}
}

type windowStep struct {
	*stepDecl
	windows *plan.Windows // set by check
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
	p.window, s.windows = s, &plan.Windows{Shape: shape, Retention: plan.DefaultRetention}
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
			r.add(every.at, "", "every must be a number of rows from 1 to %d, the window size", arg.num)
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
		r.add(s.lates[0].keyAt, "", "nothing is late in count windows")
		return shape, false
	case shape.Kind() == window.OfCount && by != nil:
		r.add(by.keyAt, "", "count windows do not use time")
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
