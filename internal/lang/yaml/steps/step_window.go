package steps

import (
	"cmp"
	"fmt"
	"strconv"
	"time"

	"github.com/tridentd/tridentd/internal/compile/rel"
	"github.com/tridentd/tridentd/internal/lang/diag"
	"github.com/tridentd/tridentd/internal/lang/setting"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/window"
)

func windowKind() stepKind {
	return stepKind{
		field: windowField(), role: roleWindow, parse: func(_ *modeler, st *stepDecl, _ *setting.Node) stepOp {
			st.lates[0] = st.n.Get("late")
			return &windowStep{stepDecl: st}
		},
	}
}

func windowField() *setting.Field {
	return &setting.Field{
		Name: "window", Kind: setting.Object, Operator: true,
		Doc: "Assigns rows to windows; the next aggregate keeps one row per window and group. In event time, a row " +
			"is late and goes to `_rejected` if one of its windows ends at or before the previous batch's watermark.",
		Fields: []*setting.Field{
			{
				Name: "tumbling", Kind: setting.Duration, Operator: true, Min: 1, Example: "tumbling: 1h",
				Doc: "Consecutive windows of this length, aligned to 1970-01-01T00:00:00Z.",
			},
			{
				Name: "sliding", Kind: setting.Duration, Operator: true, Min: 1, Example: "sliding: 1h",
				Doc: "Windows of this length, starting at intervals of `every`.",
			},
			{
				Name: "months", Kind: setting.Int, Operator: true, Min: 1, Example: "months: 1",
				Doc: "Windows of N calendar months, counted from January 1970, so that 3 gives quarters and 12 years.",
			},
			{
				Name: "session", Kind: setting.Duration, Operator: true, Min: 1, Example: "session: 30m",
				Doc: "The session gap: a group's rows less than this far apart share a window. It spans from the " +
					"first row to the last row plus the gap.",
			},
			{
				Name: "count", Kind: setting.Int, Operator: true, Min: 1, Example: "count: 100",
				Doc: "Windows of N rows per group, in read order.",
			},
			{
				Name: "every", Kind: setting.String, Default: "none", Example: "every: 5m",
				Doc: "The slide: a duration for `sliding`, and a number for `months` and `count`.",
			},
			{
				Name: "trailing", Kind: setting.Bool, Default: "false",
				Doc: "A `count` window ends after `every` rows and holds the last N, as in Trident. The first windows " +
					"hold fewer.",
			},
			{
				Name: "offset", Kind: setting.Duration, Default: "0s",
				Doc: "Shifts tumbling and sliding window boundaries.",
			},
			{
				Name: "zone", Kind: setting.String, Default: "UTC", Example: "zone: Europe/Berlin",
				Doc: "The time zone of tumbling, sliding and monthly windows. Days start at local midnight, and last 23 or 25 " +
					"hours when clocks change.",
			},
			{
				Name: "by", Kind: setting.Enum, Enum: []string{"event", "batch"}, Default: "event",
				Doc: "Whether time windows use event time (the source's `time`) or the batch timestamp, under which " +
					"no row is late.",
			},
			{
				Name: "late", Kind: setting.Name, Default: "none",
				Doc: "A stream that receives late rows instead of `_rejected`; other streams can read it. Event time " +
					"only.",
			},
			{
				Name: "allowed_lateness", Kind: setting.Duration, Default: "0s", Example: "allowed_lateness: 1h",
				Doc: "How long after its end a window closes, in event time. Its results are emitted at its end, and late " +
					"rows correct them until it closes. No further window can take these results. A longer one needs a rebuild.",
			},
			{
				Name: "early_results", Kind: setting.Duration, Example: "early_results: 5m",
				Default: "none with `allowed_lateness`, otherwise 0s",
				Doc: "Emits a group's results before their window ends, at most once in this much batch time. Changes in " +
					"between are emitted when it has passed. With 0s, each batch emits them.",
			},
			{
				Name: "retention", Kind: setting.Duration, Min: 1,
				Default: "unlimited, or 7d if a sink or a state receives all results",
				Doc:     "How long closed windows are kept, in batch time (event time for sessions).",
			},
			{
				Name: "hide_open", Kind: setting.Bool, Default: "false",
				Doc: "Stores a sliding window or a session in the state only once it has closed. A row then costs the same " +
					"however many sliding windows hold it. Changing this needs a rebuild.",
			},
		},
	}
}

type windowStep struct {
	*stepDecl
	windows *plan.Windows // set by check
}

// definition describes the boundaries of the windows.
func (s *windowStep) definition() string {
	op, arg := s.n.Operator()
	text := "window " + op + " "
	if op == "count" || op == "months" {
		text += strconv.FormatInt(arg.Int, 10)
	} else {
		text += arg.Duration.String()
	}
	if n := s.n.Get("every"); n != nil {
		if d, err := setting.ParseDuration(n.Text); err == nil && op == "sliding" {
			text += " every " + d.String()
		} else {
			text += " every " + n.Text
		}
	}
	if s.isTrailing() {
		text += " trailing"
	}
	if n := s.n.Get("offset"); n != nil {
		text += " offset " + n.Duration.String()
	}
	if n := s.n.Get("zone"); n != nil {
		text += " zone " + n.Text
	}
	if n := s.n.Get("by"); n.Str() == "batch" {
		text += " by batch time"
	}
	if d := s.allowedLateness(); d > 0 {
		text += " allowed lateness " + d.String()
	}
	return text
}

func (s *windowStep) text() string {
	text := s.definition()
	if n := s.n.Get("late"); n != nil {
		text += " late to " + n.Text
	}
	if n := s.n.Get("retention"); n != nil {
		text += " kept " + n.Duration.String()
	}
	if n := s.n.Get("early_results"); n != nil {
		text += " early results " + n.Duration.String()
	}
	if s.hidesOpen() {
		text += " hides open"
	}
	return text
}

func (s *windowStep) allowedLateness() time.Duration {
	if n := s.n.Get("allowed_lateness"); n != nil {
		return n.Duration
	}
	return 0
}

func (s *windowStep) hidesOpen() bool {
	n := s.n.Get("hide_open")
	return n != nil && n.Bool
}

func (s *windowStep) isTrailing() bool {
	n := s.n.Get("trailing")
	return n != nil && n.Bool
}

func (s *windowStep) check(c *typeChecker, p *path) {
	p.window = nil
	shape, ok := s.shape(c.Reporter)
	if ok {
		shape, ok = s.applyOptions(c.Reporter, shape)
	}
	if !ok {
		return
	}
	p.window, s.windows = s, &plan.Windows{Shape: shape, Retention: s.retention(c.m), HidesOpen: s.hidesOpen()}
	s.windows.AllowedLateness = s.allowedLateness()
	if err := s.windows.CheckLateness(); err != nil {
		c.Add(s.n.Get("allowed_lateness").KeyAt, "remove allowed_lateness", "%v", err)
	}
	if s.windows.HasLateness() {
		s.checkLateRowsCanArrive(c, p)
	}
	if n := s.n.Get("early_results"); n != nil {
		s.windows.Early = new(n.Duration)
		if err := s.windows.CheckEarly(); err != nil {
			c.Add(n.KeyAt, "remove early_results", "%v", err)
		}
	}
	if s.windows.ByEventTime() {
		c.needsTime("a window", s.stepDecl, p)
	} else if late := s.lates[0]; late != nil {
		c.Add(late.At, "", "nothing is late by batch time")
	}
}

// checkLateRowsCanArrive refuses an allowed lateness if late rows cannot reach the windows.
func (s *windowStep) checkLateRowsCanArrive(c *typeChecker, p *path) {
	var step string
	final := rel.RejecterBefore(p.Node)
	switch final.(type) {
	case nil:
		return
	case *rel.Join:
		step = "the join"
	case *rel.Over:
		step = "the step over"
	default:
		step = "the window"
	}
	c.Add(s.n.Get("allowed_lateness").KeyAt,
		"remove allowed_lateness (with emit: updates at the aggregate, its readers keep their rows), "+
			"and raise time.lateness of the sources instead, which delays the results by that long",
		"allowed_lateness would correct nothing: %s in stream %s rejects late rows, because it cannot take back its results",
		step, final.Base().Stream)
}

// shape reads the kind and the size of the windows. ok is false if a problem has been reported.
func (s *windowStep) shape(r *diag.Reporter) (shape window.Windows, ok bool) {
	op, arg := s.n.Operator()
	switch every := s.n.Get("every"); {
	case op == "":
	case s.isTrailing() && (op != "count" || every == nil):
		r.Add(s.n.Get("trailing").KeyAt, "as in {count: 5, every: 2, trailing: true}", "trailing needs count and every")
	case op == "months":
		return monthsOf(r, arg, every)
	case op == "sliding" && every == nil:
		r.Add(arg.KeyAt, "as in {sliding: 1h, every: 5m}", "sliding needs every")
	case op == "sliding":
		d, err := setting.ParseDuration(every.Text)
		if err != nil || d <= 0 || d > arg.Duration {
			r.Add(every.At, "", "every must be a duration above 0 of at most %s, the windows' length", arg.Text)
			break
		}
		shape = window.Sliding(arg.Duration, d)
		if err = shape.Validate(); err != nil {
			r.Add(every.At, "", "%v", err)
		}
		return shape, err == nil
	case op == "count" && every == nil:
		return window.SlidingCount(arg.Int, arg.Int), true
	case op == "count":
		return s.slidingCount(r, arg.Int, every)
	case every != nil:
		r.Add(every.KeyAt, "every is for sliding, months and count", "%s windows follow each other", op)
	case op == "session":
		return window.Session(arg.Duration), true
	default:
		return window.Tumbling(arg.Duration), true
	}
	return shape, false
}

// slidingCount reads count windows that overlap. ok is false if a problem has been reported.
func (s *windowStep) slidingCount(r *diag.Reporter, size int64, every *setting.Node) (shape window.Windows, ok bool) {
	slide, err := strconv.ParseInt(every.Text, 10, 64)
	least := (size-1)/window.MaxOverlap + 1
	switch {
	case err != nil || slide < 1 || slide > size:
		r.Add(every.At, "", "every must be a number of rows from %d to %d, the window size", least, size)
	case slide < least:
		r.Add(every.At, fmt.Sprintf("set every to at least %d, or lower count", least),
			"with a window of %d rows every %d, each row belongs to more than %d windows", size, slide, window.MaxOverlap)
	case s.isTrailing():
		return window.TrailingCount(size, slide), true
	default:
		return window.SlidingCount(size, slide), true
	}
	return shape, false
}

// monthsOf reads windows of calendar months. every may be nil. ok is false if a problem has been reported.
func monthsOf(r *diag.Reporter, months, every *setting.Node) (shape window.Windows, ok bool) {
	shape = window.Months(int(months.Int))
	if err := shape.Validate(); err != nil {
		r.Add(months.At, "", "%v", err)
		return shape, false
	}
	if every == nil {
		return shape, true
	}
	slide, err := strconv.Atoi(every.Text)
	shape = window.SlidingMonths(int(months.Int), slide)
	if err != nil || shape.Validate() != nil {
		r.Add(every.At, "", "every must be a number of months from 1 to %d, the window size", months.Int)
		return shape, false
	}
	return shape, true
}

// applyOptions applies the settings by, offset and zone. ok is false if a problem has been reported.
func (s *windowStep) applyOptions(r *diag.Reporter, shape window.Windows) (_ window.Windows, ok bool) {
	offset := s.n.Get("offset")
	zone := s.n.Get("zone")
	by := s.n.Get("by")
	switch n := cmp.Or(offset, zone); {
	case n != nil && shape.Kind() != window.OfTime:
		r.Add(n.KeyAt, "", "%s is for tumbling and sliding windows", n.Field.Name)
		return shape, false
	case shape.Kind() == window.OfCount && s.lates[0] != nil:
		r.Add(s.lates[0].KeyAt, "", "nothing is late in count windows")
		return shape, false
	case shape.Kind() == window.OfCount && by != nil:
		r.Add(by.KeyAt, "", "count windows do not use time")
		return shape, false
	case by.Str() == "batch":
		shape = shape.ByBatchTime()
	}
	if offset != nil {
		shape = shape.Offset(offset.Duration)
		if shape.Validate() != nil {
			limit := "the window, " + s.n.Get("tumbling").Str()
			if s.n.Get("months") != nil {
				limit = "the shortest month, 28d"
			} else if shape.Slide() != 0 {
				limit = "every, " + s.n.Get("every").Text
			}
			r.Add(offset.At, "", "the offset %s must be less than %s", offset.Text, limit)
			return shape, false
		}
	}
	if zone != nil {
		shape = shape.Zone(zone.Text)
		if err := shape.Validate(); err != nil {
			r.Add(zone.At, "", "%v", err)
			return shape, false
		}
	}
	return shape, true
}
