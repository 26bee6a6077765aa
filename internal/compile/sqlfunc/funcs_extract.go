package sqlfunc

import (
	"maps"
	"math/big"
	"slices"
	"strings"
	"time"

	"github.com/tridentd/tridentd/decimal"
	"github.com/tridentd/tridentd/internal/base/pgerror"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/format/pgtext"
)

// field is a part of a time or of an interval. Its value is the integer with scale digits after the point.
type field struct {
	scale      int
	ofTime     func(time.Time) int64
	ofInterval func(interval) int64 // nil if intervals lack it
	clock      bool                 // dates lack it
}

func secondsOf(scale int) field {
	return field{
		scale: scale, clock: true,
		ofTime:     func(t time.Time) int64 { return int64(t.Second()*pgtext.Second + t.Nanosecond()/1000) },
		ofInterval: func(v interval) int64 { return v.Micros % pgtext.Minute },
	}
}

// numberOfYear converts Go's year 0 to -1, which stands for 1 BC.
func numberOfYear(year int) int64 {
	if year == 0 {
		return -1
	}
	return int64(year)
}

// yearsOf counts periods of years. up is added to a year first, for periods that begin with the year 1.
func yearsOf(years, up int64) field {
	return field{
		ofTime: func(t time.Time) int64 {
			if t.Year() == 0 && up > 0 {
				return -1
			}
			return (int64(t.Year()) + up) / years
		},
		ofInterval: func(v interval) int64 { return v.Months / 12 / years },
	}
}

var fields = map[string]field{
	"microsecond": secondsOf(0), "millisecond": secondsOf(3), "second": secondsOf(6),
	"minute": {
		clock: true, ofTime: func(t time.Time) int64 { return int64(t.Minute()) },
		ofInterval: func(v interval) int64 { return v.Micros / pgtext.Minute % 60 },
	},
	"hour": {
		clock: true, ofTime: func(t time.Time) int64 { return int64(t.Hour()) },
		ofInterval: func(v interval) int64 { return v.Micros / pgtext.Hour },
	},
	"day": {
		ofTime: func(t time.Time) int64 { return int64(t.Day()) }, ofInterval: func(v interval) int64 { return v.Days },
	},
	"month": {
		ofTime: func(t time.Time) int64 { return int64(t.Month()) }, ofInterval: func(v interval) int64 { return v.Months % 12 },
	},
	"year": {
		ofTime:     func(t time.Time) int64 { return numberOfYear(t.Year()) },
		ofInterval: func(v interval) int64 { return v.Months / 12 },
	},
	"decade": yearsOf(10, 0), "century": yearsOf(100, 99), "millennium": yearsOf(1000, 999),
	"quarter": {ofTime: func(t time.Time) int64 { return int64(t.Month()+2) / 3 }},
	"week":    {ofTime: func(t time.Time) int64 { _, week := t.ISOWeek(); return int64(week) }},
	"isoyear": {ofTime: func(t time.Time) int64 { year, _ := t.ISOWeek(); return numberOfYear(year) }},
	"dow":     {ofTime: func(t time.Time) int64 { return int64(t.Weekday()) }},
	"isodow":  {ofTime: func(t time.Time) int64 { return int64(t.Weekday()+6)%7 + 1 }},
	"doy":     {ofTime: func(t time.Time) int64 { return int64(t.YearDay()) }},
	"epoch":   {scale: 6, ofTime: time.Time.UnixMicro}, // see also intervalEpoch
}

var (
	timeField = helper("extract(timestamp) numeric", perCall(func(call *scalar.Expr) kernel {
		f := fields[call.Name]
		return columns(func(_ scalar.Caller, args []*vec.Column, sel []int32, out *vec.Column) {
			for _, r := range sel {
				out.Dec[r], _ = decimal.New(f.ofTime(args[0].Instant(int(r)).Time()), int32(-f.scale)) // which is in range
			}
		})
	}))
	intervalField = helper("extract(interval) numeric", perCall(func(call *scalar.Expr) kernel {
		if call.Name == "epoch" {
			return fn1(intervalEpoch)
		}
		f := fields[call.Name]
		return fn1(func(v interval) (decimal.Decimal, error) { return decimal.New(f.ofInterval(v), int32(-f.scale)) })
	}))
)

func init() {
	for _, t := range []string{"date", "timestamp", "timestamptz", "interval", "time"} {
		rewrite("extract(text,"+t+") numeric", extract)
		rewrite("date_part(text,"+t+") float8", func(args []Value) (Value, error) {
			if args[1].Type == Date {
				args[1].Type = Timestamp
			}
			v, err := extract(args)
			if err != nil {
				return v, err
			}
			return Cast(v, Float8, Implicit)
		})
	}
}

func extract(args []Value) (Value, error) {
	word, ok := args[0].known()
	if !ok {
		return Value{}, mistake(pgerror.FeatureNotSupported, "write a constant such as 'year', and use CASE to choose",
			"the field to extract must be a constant")
	}
	name, from := pgtext.Unit(word.Str()), args[1]
	f, known := fields[name]
	switch {
	case !known:
		return Value{}, mistake(pgerror.InvalidParameterValue,
			"use one of "+strings.Join(slices.Sorted(maps.Keys(fields)), ", "),
			"the field %.20q is not supported", word.Str())
	case from.Type == Date && f.clock, from.Type == Interval && f.ofInterval == nil && name != "epoch":
		return Value{}, mistake(pgerror.FeatureNotSupported, "", "a value of type %s has no field %s", from.Type, name)
	case from.Type == Time && !f.clock && name != "epoch":
		return Value{}, mistake(pgerror.FeatureNotSupported, "", "a value of type time has no field %s", name)
	case isInfinite(from) && !slices.Contains(growingFields, name):
		return Null(numericOf(f.scale)), nil
	case from.Type == Time:
		return Value{X: intervalField.typed(name, Numeric, convert(from, Interval).X), Type: numericOf(f.scale)}, nil
	case from.Type == Interval:
		return Value{X: intervalField.typed(name, Numeric, from.X), Type: numericOf(f.scale)}, nil
	case from.Type == Date:
		f.scale = 0
	}
	return Value{X: timeField.typed(name, Numeric, from.X), Type: numericOf(f.scale)}, nil
}

// intervalEpoch counts 365.25 days for a year and 30 for a month.
func intervalEpoch(v interval) (decimal.Decimal, error) {
	quarterDays := big.NewInt(1461*(v.Months/12) + 120*(v.Months%12) + 4*v.Days)
	micros := quarterDays.Mul(quarterDays, big.NewInt(pgtext.Day/4))
	return decimal.FromBig(micros.Add(micros, big.NewInt(v.Micros)), -6)
}
