package setting

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/timefmt"
	"github.com/tridentd/tridentd/internal/lang/diag"
)

// scalar reads a value that is not a collection, or the object that may stand in its place.
func (r *Reader) scalar(n *Node, what string, v Raw) *Node {
	f, hint := n.Field, ""
	switch v.Shape {
	case shapeScalar:
		n.Text = v.Text
		n.Exact = v.Exact
		n.TextAt = v.TextAt
		n.Indent = v.Indent
		return r.substituted(n, what)
	case ShapeNull:
		r.Add(n.KeyAt, "", "%s has no value", what)
		return nil
	case ShapeMapping:
		if f.EnumOr != nil {
			return v.Reread(f.EnumOr, what, n.KeyAt)
		}
		if f.Kind == Expr || f.Kind == Aggregate {
			hint = "quote an expression that holds \": \" or begins with {"
		}
	case ShapeList:
		if f.Kind == Expr {
			hint = "quote an expression that begins with ["
		}
	}
	r.Add(n.At, hint, "%s must be %s, not %s", what, wanted(f), v.Shape)
	return nil
}

// substituted expands environment variables in the scalar's text and reads it as its field's kind.
func (r *Reader) substituted(n *Node, what string) *Node {
	f := n.Field
	text, changed, err := expandEnv(n.Text, r.Env)
	if instead, ok := standIn(r.within, what, r.inSinks, err); ok {
		text = instead
		changed = true
		err = nil
	}
	if err != nil {
		hint := ""
		if unset, ok := errors.AsType[*unsetError](err); ok {
			hint = "export " + unset.name + " before the command, or give a default, as in ${" + unset.name + ":-value}"
		}
		r.Add(n.Place(strings.Index(n.Text, "${")), hint, "%v", err)
		return nil
	}
	if changed {
		n.Text, n.Exact = text, false
	}
	if err := parseScalar(n); err != nil {
		r.Add(n.At, suggestion(f, n.Text), "%s: %v", what, err)
		return nil
	}
	return n
}

func suggestion(f *Field, text string) string {
	if f.Kind != Enum {
		return ""
	}
	return diag.Nearest(text, f.Enum)
}

func wanted(f *Field) string {
	switch f.Kind {
	case Int:
		return "a whole number"
	case Bool:
		return "true or false"
	case Duration:
		return "a duration such as 10s"
	case Size:
		return "a size such as 64MiB"
	case Enum:
		return "one of " + strings.Join(f.Enum, ", ")
	case Expr:
		return "an expression"
	case Aggregate:
		return "a call of an aggregate such as count()"
	case Name, FieldName, FieldRef:
		return "a name"
	default:
		return "a text"
	}
}

// parseScalar reads the scalar's text as its field's kind.
func parseScalar(n *Node) (err error) {
	f := n.Field
	switch f.Kind {
	case Int:
		if n.Int, err = strconv.ParseInt(strings.ReplaceAll(n.Text, "_", ""), 10, 64); err != nil {
			return fmt.Errorf("%q is not a whole number", n.Text)
		}
		if n.Int < f.Min {
			return fmt.Errorf("%d is below %d", n.Int, f.Min)
		}
	case Bool:
		if n.Bool, err = ParseBool(n.Text); err != nil {
			return err
		}
		n.Text = strconv.FormatBool(n.Bool) // so that the spelling reaches no plan and no digest
	case Duration:
		if n.Duration, err = ParseDuration(n.Text); err != nil {
			return err
		}
		if int64(n.Duration) < f.Min {
			return belowMinimum(f.Min, time.Duration(f.Min).String())
		}
	case Size:
		if n.Int, err = parseSize(n.Text); err != nil {
			return err
		}
		if n.Int < f.Min {
			return belowMinimum(f.Min, phrase.Bytes(f.Min))
		}
	case Share:
		if n.Share, err = parseShare(n.Text); err != nil {
			return err
		}
	case Enum:
		if !slices.Contains(f.Enum, n.Text) {
			return fmt.Errorf("%q is not one of %s", n.Text, strings.Join(f.Enum, ", "))
		}
	case Name, FieldName, FieldRef:
		return checkAs(f.Kind, n.Text)
	case Expr, Aggregate:
		if strings.TrimSpace(n.Text) == "" {
			return errors.New("the expression is empty")
		}
	case String, List, Map, Object, Data:
	}
	return nil
}

// ParseBool reads the spellings that YAML 1.1 and 1.2 have for true and false, in any case.
func ParseBool(s string) (bool, error) {
	switch strings.ToLower(s) {
	case "true", "yes", "y", "on":
		return true, nil
	case "false", "no", "n", "off":
		return false, nil
	}
	return false, fmt.Errorf("%q is neither true nor false", s)
}

// belowMinimum is the error for a duration or a size that is less than least, which the user would write as text.
func belowMinimum(least int64, text string) error {
	if least == 1 {
		return errors.New("it must be more than 0")
	}
	return errors.New("it must be at least " + text)
}

// ParseDuration is timefmt.ParseDuration for a setting, which cannot be negative.
func ParseDuration(s string) (time.Duration, error) {
	d, err := timefmt.ParseDuration(s)
	if d < 0 {
		return 0, errors.New("a duration can't be negative here")
	}
	return d, err
}

// parseShare reads a share that is written as a percentage or as a fraction of 1.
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
func checkAs(k Kind, s string) error {
	switch {
	case k == Name:
		return CheckName(s)
	case k == FieldName:
		return CheckFieldName(s)
	case s == "":
		return errors.New("a field's name can't be empty")
	}
	return nil
}

// CheckName returns an error if s cannot name a pipeline, source, stream or state.
func CheckName(s string) error {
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

// CheckFieldName returns an error if s cannot name a field in an expression.
func CheckFieldName(s string) error {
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
