package waiting

import (
	"math/rand/v2"
	"reflect"
	"slices"

	"github.com/tridentd/tridentd/engine"
)

// settings has those of all operators. Each operator draws only its own. Durations are minutes.
type settings struct {
	Kind           string
	Shape          string // of an interval join: within, between or window
	Condition      string // of a join: see conditions
	Size, Slide    int    // of a window or an interval; for other operators, see their models
	Offset         int
	Zone           string
	InMonths       bool // time windows are calendar months: see settings.months
	Trailing       bool // of count windows
	TTL, Retention int
	ByBatch        bool
	NullsDistinct  bool
	OnCopy         bool // a join in YAML matches on another field, which follows from the key
	Last           bool // a dedup keeps the last row
	IsTable        bool // the rows that expire are those of a table, not of an aggregate
	HidesRanks     bool // the results of a ranking lack their ranks
	ShowsOpen      bool // windows in SQL have emit = 'updates'
	Lateness       int  // the allowed lateness of windows
	Early          int  // the interval of early results in Go, whose windows then have their final panes as results
	KeepsValues    bool // sessions in SQL use sum(DISTINCT id), which equals their sum
	InOrder        bool // an updater gets its records in the order of their times
}

// operator is a stateful operator of the random test. It reads invoices, payments or both, and its results are pairs of
// numbers.
type operator struct {
	name string
	// draw returns any settings. A language may be unable to spell them.
	draw func(r *rand.Rand) settings
	// usable names the settings under whose edit the operator may keep its rows.
	usable []string
	// updates reports whether results can be retracted. It is nil if they never can.
	updates func(settings) bool
	model   func(rounds []round) []outcome

	// The spellings. A function is nil, or returns its zero value, if its language lacks the operator or the settings.
	inGo   func(settings) declaration
	inYAML func(settings) yamlText
	inSQL  func(settings) sqlText
}

// pair is a result of an operator.
type pair struct {
	A int64 `json:"a"`
	B int64 `json:"b"`
}

// declaration declares an operator in Go. Only one of its functions is set.
type declaration struct {
	appends func(invoices, payments engine.Stream[event]) engine.Stream[pair]
	updates func(invoices, payments engine.Stream[event]) engine.Updating[pair]
}

// yamlText has the steps of the stream op, which reads invoices unless from is set. It may read one more stream.
type yamlText struct{ steps, from, stream, states string }

// sqlText has a query with the columns a and b.
type sqlText struct {
	query      string
	statements string // precede the view
	dedup      string // options of the table invoices
	lateness   int    // the option allowed_lateness of that view
	emit       string // if it is set, the view has the query's own rows, with that option
}

func oneOf[T any](r *rand.Rand, choices ...T) T { return choices[r.IntN(len(choices))] }

func toss(r *rand.Rand) bool { return r.IntN(2) == 0 }

// rarely is for the settings under which little happens, such as batch time.
func rarely(r *rand.Rand) bool { return r.IntN(5) == 0 }

func always(settings) bool { return true }

func showsOpen(s settings) bool { return s.ShowsOpen }

// india is 330 minutes ahead of UTC all year.
const (
	india       = "Asia/Kolkata"
	indiaOffset = 330
)

// months returns the size and the slide of calendar windows, and the offset in minutes with which one of them ends soon
// after the edit of a trial.
func (s settings) months() (size, slide, offset int) {
	offset = roundsBefore*roundMinutes + 70 + s.Offset
	if s.Zone == india {
		offset += indiaOffset
	}
	return s.Size / 20, s.Slide / 20, offset
}

var (
	noOperator = &operator{
		name:  "none",
		draw:  func(*rand.Rand) settings { return settings{} },
		model: passModel, inGo: passInGo, inYAML: passInYAML, inSQL: passInSQL,
	}
	intervalJoins = &operator{
		name: "interval join",
		draw: func(r *rand.Rand) settings {
			s := settings{
				Kind:      oneOf(r, "inner", "left", "right", "full", "anti"),
				Shape:     oneOf(r, "within", "between", "window"),
				Size:      oneOf(r, 30, 60, 180),
				Condition: oneOf(r, "", "", "even"),
				OnCopy:    rarely(r),
			}
			if s.Shape != "within" {
				s.Offset = oneOf(r, 0, 10, 25)
			}
			return s
		},
		usable: []string{"Shape", "Size", "Offset"},
		model:  intervalModel, inGo: intervalInGo, inYAML: intervalInYAML, inSQL: intervalInSQL,
	}
	unboundedJoins = &operator{
		name: "unbounded join",
		draw: func(r *rand.Rand) settings {
			s := settings{
				Kind:          oneOf(r, "inner", "left", "right", "full", "semi", "anti"),
				Condition:     oneOf(r, "", "", "even", "later"),
				TTL:           oneOf(r, 0, 0, 60, 180),
				NullsDistinct: toss(r),
				OnCopy:        rarely(r),
			}
			s.ByBatch = s.TTL > 0 && rarely(r)
			return s
		},
		usable:  []string{"TTL", "ByBatch"},
		updates: settings.retracts,
		model:   unboundedModel, inGo: unboundedInGo, inYAML: unboundedInYAML, inSQL: unboundedInSQL,
	}
	timeWindows = &operator{
		name: "time windows",
		draw: func(r *rand.Rand) settings {
			if rarely(r) {
				return settings{Size: century, ByBatch: true, Retention: oneOf(r, 600, 6000)}
			}
			s := settings{Size: oneOf(r, 60, 120, 240), Slide: oneOf(r, 0, 0, 20, 40), Retention: oneOf(r, 600, 6000)}
			s.InMonths = r.IntN(3) == 0
			if rarely(r) {
				s.Zone = india
			} else {
				s.Offset = oneOf(r, 0, 0, 15)
			}
			return s
		},
		usable: []string{"Retention", "ShowsOpen", "Early"}, updates: showsOpen,
		model: windowModel, inGo: windowsInGo, inYAML: windowsInYAML, inSQL: windowsInSQL,
	}
	sessions = &operator{
		name: "sessions",
		draw: func(r *rand.Rand) settings {
			return settings{Size: oneOf(r, 20, 35, 60), Retention: oneOf(r, 20000, 40000), ByBatch: rarely(r)}
		},
		usable: []string{"Retention", "ShowsOpen", "Early"}, updates: showsOpen,
		model: sessionModel, inGo: sessionsInGo, inYAML: sessionsInYAML, inSQL: sessionsInSQL,
	}
	countWindows = &operator{
		name: "count windows",
		draw: func(r *rand.Rand) settings {
			s := settings{Size: oneOf(r, 3, 4, 7), Slide: oneOf(r, 0, 2), Retention: oneOf(r, 600, 6000)}
			s.Trailing = s.Slide > 0 && toss(r)
			return s
		},
		usable: []string{"Retention"},
		model:  countModel, inGo: countsInGo, inYAML: countsInYAML,
	}
	dedups = &operator{
		name: "dedup",
		draw: func(r *rand.Rand) settings {
			s := settings{TTL: oneOf(r, 0, 30, 90), Last: rarely(r)}
			s.ByBatch = s.TTL > 0 && rarely(r)
			return s
		},
		usable:  []string{"TTL", "ByBatch"},
		updates: func(s settings) bool { return s.Last },
		model:   dedupModel, inGo: dedupInGo, inYAML: dedupInYAML, inSQL: dedupInSQL,
	}
	expiringRows = &operator{
		name: "ttl",
		draw: func(r *rand.Rand) settings {
			return settings{TTL: oneOf(r, 30, 60, 150), ByBatch: rarely(r), IsTable: toss(r)}
		},
		usable: []string{"TTL", "ByBatch"}, updates: always,
		model: ttlModel, inGo: ttlInGo, inYAML: ttlInYAML, inSQL: ttlInSQL,
	}
	asOfLookups = &operator{
		name: "as-of lookup",
		draw: func(r *rand.Rand) settings {
			return settings{Kind: oneOf(r, "left", "inner"), Retention: oneOf(r, 300, 3000)}
		},
		usable: []string{"Kind", "Retention"},
		model:  asOfModel, inGo: asOfInGo, inYAML: asOfInYAML, inSQL: asOfInSQL,
	}
	overWindows = &operator{
		name: "over",
		draw: func(r *rand.Rand) settings {
			return oneOf(r, settings{}, settings{Size: oneOf(r, 2, 4)}, settings{Slide: oneOf(r, 30, 90)})
		},
		model: overModel, inGo: overInGo, inYAML: overInYAML, inSQL: overInSQL,
	}
	rankings = &operator{
		name: "top-n",
		draw: func(r *rand.Rand) settings {
			return settings{
				Kind: oneOf(r, "break", "keep", "dense"), Size: oneOf(r, 1, 2, 4), Offset: oneOf(r, 0, 0, 1), Last: toss(r),
				Slide: oneOf(r, 0, 0, 60, 120), HidesRanks: rarely(r),
			}
		},
		usable:  []string{"HidesRanks"},
		updates: func(s settings) bool { return s.Slide == 0 },
		model:   rankingModel, inGo: rankingInGo, inYAML: rankingInYAML, inSQL: rankingInSQL,
	}
	updaters = &operator{
		name:   "updater",
		draw:   func(r *rand.Rand) settings { return settings{Size: oneOf(r, 20, 45, 150), InOrder: toss(r)} },
		usable: []string{"Size", "InOrder"},
		model:  updaterModel, inGo: updaterInGo,
	}
)

// operators lists the one with the most settings twice.
var operators = []*operator{
	intervalJoins, intervalJoins, unboundedJoins, timeWindows, sessions, countWindows, dedups, expiringRows, asOfLookups,
	overWindows, rankings, updaters,
}

// replaceable lists the operators that an edit may replace with each other. They append, and read only streams.
var replaceable = []*operator{noOperator, noOperator, intervalJoins, timeWindows, sessions, countWindows, overWindows, updaters}

// variant is one version of a pipeline.
type variant struct {
	*operator
	settings
}

// drawIn returns a variant of an operator, with the settings that only SQL has if that is the language.
func (o *operator) drawIn(r *rand.Rand, language string) variant {
	v := variant{o, o.draw(r)}
	if language == "sql" && (o == timeWindows || o == sessions) {
		v.ShowsOpen = toss(r)
		v.KeepsValues = rarely(r) && o == sessions // in other windows, it would only replace one aggregate by another
	}
	return v
}

// withPanes adds an allowed lateness and an interval of early results to windows that can have them.
func (v variant) withPanes(language string, lateness, early int) variant {
	if v.operator != timeWindows && v.operator != sessions {
		return v
	}
	if !v.ByBatch && (language != "sql" || v.ShowsOpen) {
		v.Lateness = lateness
	}
	if language == "go" {
		v.Early = early
	}
	return v
}

func (v variant) isUpdating() bool { return v.updates != nil && v.updates(v.settings) }

// canBeSpelledIn reports whether a language has the operator with these settings.
func (v variant) canBeSpelledIn(language string) bool {
	switch language {
	case "go":
		return v.inGo != nil && !reflect.ValueOf(v.inGo(v.settings)).IsZero()
	case "yaml":
		return v.inYAML != nil && v.inYAML(v.settings) != yamlText{}
	}
	return v.inSQL != nil && v.inSQL(v.settings) != sqlText{}
}

// edited names the settings in which two variants differ.
func (v variant) edited(other variant) (names []string) {
	for field, value := range reflect.ValueOf(v.settings).Fields() {
		if !value.Equal(reflect.ValueOf(other.settings).FieldByIndex(field.Index)) {
			names = append(names, field.Name)
		}
	}
	return names
}

// canContinue reports whether the model says what a variant does with the rows of an earlier one.
func (v variant) canContinue(was variant) bool {
	isFilter := func(name string) bool { return name == "Condition" && v.Kind == "inner" } // it may follow the join
	isShortened := func(name string) bool { return name == "Lateness" && v.Lateness < was.Lateness }
	isUnusable := func(name string) bool {
		return !slices.Contains(v.usable, name) && !isFilter(name) && !isShortened(name)
	}
	hasWindows := v.Shape == "window" || was.Shape == "window"
	return v.operator == was.operator && !hasWindows && !slices.ContainsFunc(v.edited(was), isUnusable)
}

// drawEdit returns two versions of a pipeline. Most edits change one setting. Some change several, or the operator.
func drawEdit(r *rand.Rand, language string) (was, is variant) {
	isReplaced := rarely(r)
	mostEdited := oneOf(r, 1, 1, 1, 2, 9)
	for {
		before := oneOf(r, operators...)
		after := before
		if isReplaced {
			before = oneOf(r, replaceable...)
			after = oneOf(r, replaceable...)
		}
		for range 100 {
			was = before.drawIn(r, language)
			is = after.drawIn(r, language)
			n := len(is.edited(was))
			if (before != after || n > 0 && n <= mostEdited) && was.canBeSpelledIn(language) && is.canBeSpelledIn(language) {
				return was, is
			}
		}
	}
}
