package yaml

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"
)

// scalar reads a value that is not a collection, or the object that may stand in its place.
func (r *settingReader) scalar(n *node, what string, v rawValue) *node {
	f, hint := n.field, ""
	switch v.shape {
	case shapeScalar:
		n.text, n.exact, n.textAt, n.indent = v.text, v.exact, v.textAt, v.indent
		return r.substituted(n, what)
	case shapeNull:
		r.add(n.keyAt, "", "%s has no value", what)
		return nil
	case shapeMapping:
		if f.enumOr != nil {
			return v.reread(f.enumOr, what, n.keyAt)
		}
		if f.kind == kindExpr || f.kind == kindAggregate {
			hint = "quote an expression that holds \": \" or begins with {"
		}
	case shapeList:
		if f.kind == kindExpr {
			hint = "quote an expression that begins with ["
		}
	}
	r.add(n.at, hint, "%s must be %s, not %s", what, wanted(f), v.shape)
	return nil
}

// substituted puts the environment into the scalar's text and reads it as its field's kind.
func (r *settingReader) substituted(n *node, what string) *node {
	f := n.field
	text, changed, err := expandEnv(n.text, r.env)
	if err != nil {
		r.add(n.place(strings.Index(n.text, "${")), "", "%v", err)
		return nil
	}
	if changed {
		n.text, n.exact = text, false
	}
	if err := parseScalar(n); err != nil {
		r.add(n.at, suggestion(f, n.text), "%s: %v", what, err)
		return nil
	}
	return n
}

func suggestion(f *field, text string) string {
	if f.kind != kindEnum {
		return ""
	}
	return nearest(text, f.enum)
}

func wanted(f *field) string {
	switch f.kind {
	case kindInt:
		return "a whole number"
	case kindBool:
		return "true or false"
	case kindDuration:
		return "a duration such as 10s"
	case kindSize:
		return "a size such as 64MiB"
	case kindEnum:
		return "one of " + strings.Join(f.enum, ", ")
	case kindExpr:
		return "an expression"
	case kindAggregate:
		return "a call of an aggregate such as count()"
	case kindName, kindField, kindRef:
		return "a name"
	default:
		return "a text"
	}
}

// parseScalar reads the scalar's text as its field's kind.
func parseScalar(n *node) (err error) {
	f := n.field
	switch f.kind {
	case kindInt:
		if n.num, err = strconv.ParseInt(strings.ReplaceAll(n.text, "_", ""), 10, 64); err != nil {
			return fmt.Errorf("%q is not a whole number", n.text)
		}
		if n.num < f.min {
			return fmt.Errorf("%d is below %d", n.num, f.min)
		}
	case kindBool:
		switch n.text {
		case "true":
			n.yes = true
		case "false":
		default:
			return fmt.Errorf("%q is neither true nor false", n.text)
		}
	case kindDuration:
		if n.dur, err = parseDuration(n.text); err != nil {
			return err
		}
		if int64(n.dur) < f.min {
			return errors.New("it must be more than 0")
		}
	case kindSize:
		if n.num, err = parseSize(n.text); err != nil {
			return err
		}
		if n.num < f.min {
			return errors.New("it must be more than 0")
		}
	case kindShare:
		if n.part, err = parseShare(n.text); err != nil {
			return err
		}
	case kindEnum:
		if !slices.Contains(f.enum, n.text) {
			return fmt.Errorf("%q is not one of %s", n.text, strings.Join(f.enum, ", "))
		}
	case kindName, kindField, kindRef:
		return checkAs(f.kind, n.text)
	case kindExpr, kindAggregate:
		if strings.TrimSpace(n.text) == "" {
			return errors.New("the expression is empty")
		}
	case kindString, kindList, kindMap, kindObject, kindValue:
	}
	return nil
}

// parseDuration reads a duration as time.ParseDuration does, and also days, as in "7d" or "1.5d". It rejects
// negative ones.
func parseDuration(s string) (time.Duration, error) {
	form := errors.New(`a duration is a number and a unit, as in "500ms", "10s", "24h" or "7d"`)
	rest, days := s, time.Duration(0)
	if i := strings.IndexByte(s, 'd'); i > 0 {
		n, err := strconv.ParseFloat(s[:i], 64)
		if err != nil || strings.ContainsAny(s[:i], "eExXpP_nN") {
			return 0, form
		}
		if math.Abs(n) > 100_000 {
			return 0, fmt.Errorf("%s is more than 100,000 days", s)
		}
		days, rest = time.Duration(n*float64(24*time.Hour)), s[i+1:]
		if rest == "" {
			rest = "0"
		}
	}
	d, err := time.ParseDuration(rest)
	if err != nil {
		return 0, form
	}
	if d += days; d < 0 {
		return 0, errors.New("a duration can't be negative here")
	}
	return d, nil
}

// parseShare reads a part of a whole, in percent or of 1.
func parseShare(s string) (float64, error) {
	num, percent := strings.CutSuffix(s, "%")
	part, err := strconv.ParseFloat(strings.TrimSpace(num), 64)
	if err != nil {
		return 0, errors.New(`write a percentage or a fraction, as in "1%" or 0.01`)
	}
	if percent {
		part /= 100
	}
	if !(part > 0 && part <= 1) {
		return 0, fmt.Errorf("%s is not above 0 and at most 100%%", s)
	}
	return part, nil
}

var sizeUnits = []struct {
	suffix string
	factor int64
}{
	{"KiB", 1 << 10},
	{"MiB", 1 << 20},
	{"GiB", 1 << 30},
	{"kB", 1e3},
	{"KB", 1e3},
	{"MB", 1e6},
	{"GB", 1e9},
	{"B", 1},
}

// parseSize reads a number of bytes with or without a unit.
func parseSize(s string) (int64, error) {
	form := errors.New(`a size is a number and a unit, as in "512KiB", "64MiB" or "1GiB"`)
	num, factor := s, int64(1)
	for _, u := range sizeUnits {
		if n, ok := strings.CutSuffix(s, u.suffix); ok {
			num, factor = strings.TrimSpace(n), u.factor
			break
		}
	}
	n, err := strconv.ParseInt(num, 10, 64)
	if err != nil || n < 0 {
		return 0, form
	}
	if n > math.MaxInt64/factor {
		return 0, fmt.Errorf("%s is too large", s)
	}
	return n * factor, nil
}

// checkAs returns an error if s is not a name of the given kind.
func checkAs(k kind, s string) error {
	switch {
	case k == kindName:
		return checkName(s)
	case k == kindField:
		return checkFieldName(s)
	case s == "":
		return errors.New("a field's name can't be empty")
	}
	return nil
}

// checkName returns an error if s cannot name a pipeline, source, stream or state.
func checkName(s string) error {
	if strings.HasPrefix(s, "_") {
		return errors.New("names that start with _ are reserved")
	}
	if len(s) > 200 {
		return errors.New("a name has at most 200 characters")
	}
	for i := range len(s) {
		c := s[i]
		switch {
		case 'a' <= c && c <= 'z', 'A' <= c && c <= 'Z', '0' <= c && c <= '9':
		case (c == '_' || c == '-') && i > 0:
		default:
			return errors.New("a name is made of letters, digits, - and _, and begins with a letter or digit")
		}
	}
	if s == "" {
		return errors.New("a name can't be empty")
	}
	return nil
}

// checkFieldName returns an error if s cannot name a field in an expression.
func checkFieldName(s string) error {
	for i := range len(s) {
		c := s[i]
		switch {
		case c == '_', 'a' <= c && c <= 'z', 'A' <= c && c <= 'Z':
		case '0' <= c && c <= '9' && i > 0:
		default:
			return errors.New("a field's name is made of letters, digits and _, and doesn't begin with a digit")
		}
	}
	if s == "" {
		return errors.New("a field's name can't be empty")
	}
	return nil
}
