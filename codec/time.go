package codec

import (
	"errors"
	"fmt"
	"reflect"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/mem"
	"github.com/tridentd/tridentd/internal/base/timefmt"
	"github.com/tridentd/tridentd/internal/change/plantext"
	"github.com/tridentd/tridentd/internal/format/jsonscan"
)

// The struct tags that say how a time is written.
const (
	unitTag   = "trident_unit"
	layoutTag = "trident_layout"
	zoneTag   = "trident_zone"
)

// fromTime makes n decode a time.Time in the given format. A nil format accepts the default formats.
func (n *node) fromTime(format *timefmt.Format) {
	set := func(_ *texts, v reflect.Value, text []byte) error {
		t, err := readTime(format, text)
		if err == nil {
			*v.Addr().Interface().(*time.Time) = t
		}
		return err
	}
	n.text = set
	n.json = func(d *jsonState, v reflect.Value, f jsonscan.Field) error {
		switch f.Kind {
		case jsonscan.String, jsonscan.Number, jsonscan.Float:
			return d.withText(f, v, set)
		}
		return unexpected(f, "a time")
	}
}

func readTime(format *timefmt.Format, text []byte) (time.Time, error) {
	at, err := format.Parse(text)
	if err == nil {
		return at.Time(), nil
	}
	if format == nil { // a time.Time also holds the year 0
		if t, err := time.Parse(time.RFC3339Nano, mem.Text(text)); err == nil {
			return t.UTC(), nil
		}
	}
	switch {
	case errors.Is(err, timefmt.ErrNeedsLayout):
		err = batch.WithRemedy(err, timefmt.LayoutRemedy(err, spellLayout))
	case errors.Is(err, timefmt.ErrNeedsUnit):
		layout := timefmt.LayoutBeforeUnit(err, spellLayout)
		err = batch.WithRemedy(err, layout+`set the field's unit with the struct tag `+unitTag+`:"s", "ms", "us" or "ns"`)
	case errors.Is(err, timefmt.ErrNeedsZone):
		err = batch.WithRemedy(err, `set the field's zone with a struct tag such as `+zoneTag+`:"America/Chicago"`)
	}
	return time.Time{}, err
}

func spellLayout(layout string) string { return fmt.Sprintf("the struct tag %s:%q", layoutTag, layout) }

// compileField returns the node of a struct's field. A field with time tags gets a node of its own, and so do the lists,
// maps and nulls around its time.
func (c *compiler) compileField(sf reflect.StructField, path string) (*node, error) {
	format, text, err := timeFormatOf(sf.Tag)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	if format == nil {
		return c.compile(sf.Type, path)
	}
	if !holdsTime(sf.Type) {
		return nil, fmt.Errorf("%s: the tags %s, %s and %s need a time.Time", path, unitTag, layoutTag, zoneTag)
	}
	leaf := &node{name: timeType.String() + text}
	leaf.fromTime(format)
	own := compiler{nodes: map[reflect.Type]*node{timeType: leaf}}
	return own.compile(sf.Type, path)
}

// holdsTime reports whether t is time.Time, or lists, maps and nulls of it.
func holdsTime(t reflect.Type) bool {
	for seen := map[reflect.Type]bool{}; t != timeType; {
		if seen[t] {
			return false
		}
		seen[t] = true
		switch k := t.Kind(); {
		case isNull(t):
			t = t.Field(0).Type
		case k == reflect.Slice, k == reflect.Array, k == reflect.Map:
			t = t.Elem()
		default:
			return false
		}
	}
	return true
}

// timeFormatOf reads the time tags of a field, and describes them for plan text. The format is nil if there are none.
func timeFormatOf(tag reflect.StructTag) (_ *timefmt.Format, text string, err error) {
	var f timefmt.Format
	if unit, ok := tag.Lookup(unitTag); ok {
		f.Unit = timefmt.Units[unit]
		if f.Unit == 0 {
			return nil, "", fmt.Errorf("%s must be s, ms, us or ns, not %q", unitTag, unit)
		}
		text += " unit " + unit
	}
	if layout, ok := tag.Lookup(layoutTag); ok {
		if f.Unit != 0 {
			return nil, "", errors.New("a field has either a layout or a unit")
		}
		if f.Layout, err = timefmt.NewParseLayout(layout); err != nil {
			return nil, "", err
		}
		text += plantext.Layout(layout)
	}
	if zone, ok := tag.Lookup(zoneTag); ok {
		if f.Zone, err = timefmt.LoadZone(zone); err != nil {
			return nil, "", err
		}
		text += plantext.Zone(zone)
	}
	if text == "" {
		return nil, "", nil
	}
	return &f, text, nil
}
