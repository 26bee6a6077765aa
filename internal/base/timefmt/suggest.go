package timefmt

import (
	"errors"
	"strings"
	"sync"
	"time"
)

// unreadText is an ErrNeedsLayout or an ErrNeedsUnit with the text that could not be read.
type unreadText struct {
	error
	text string
}

func (e *unreadText) Unwrap() error { return e.error }

// LayoutRemedy returns the advice for an ErrNeedsLayout. It offers only layouts that read the refused text, each with
// the date that it gives. spell returns the setting of a layout, as the user would write it.
func LayoutRemedy(err error, spell func(layout string) string) string {
	var offers []string
	for _, r := range suggestionsFor(err) {
		offers = append(offers, spell(r.layout)+" to read it as "+r.date)
	}
	if offers == nil {
		return "correct the value, or describe it in the notation of strftime with " + spell("…")
	}
	return "set " + strings.Join(offers, ", or ")
}

// LayoutBeforeUnit returns the text to put before the advice for an ErrNeedsUnit. It offers a layout if the number is
// a date such as 20260131, and is otherwise empty.
func LayoutBeforeUnit(err error, spell func(layout string) string) string {
	if suggestionsFor(err) == nil {
		return ""
	}
	return LayoutRemedy(err, spell) + "; otherwise "
}

// suggestion is a layout that reads a text, and the date that it gives.
type suggestion struct{ layout, date string }

// suggestionsFor tries the usual layouts on the text that err has refused.
func suggestionsFor(err error) (all []suggestion) {
	unread, ok := errors.AsType[*unreadText](err)
	if !ok || !strings.ContainsAny(unread.text, "0123456789") {
		return nil
	}
	for _, alternatives := range layoutsFor(strings.TrimSpace(unread.text)) {
		for _, layout := range alternatives {
			format := Format{Layout: layout}
			if t, err := format.parse(unread.text); err == nil {
				all = append(all, suggestion{layout.String(), t.Time().Format(time.DateOnly)})
			}
		}
		if all != nil {
			break
		}
	}
	return all
}

// layoutsFor returns the groups of layouts to try. A number is taken for a date only if it has all the digits of one.
func layoutsFor(text string) [][]*Layout {
	switch {
	case !isNumber(text):
		return usualLayouts()
	case len(text) == len("20260131"):
		return [][]*Layout{{constantLayout("%Y%m%d")}}
	case len(text) == len("20260131103000"):
		return [][]*Layout{{constantLayout("%Y%m%d%H%M%S")}}
	}
	return nil
}

func constantLayout(text string) *Layout {
	layout, err := NewParseLayout(text)
	if err != nil {
		panic(err)
	}
	return layout
}

// usualLayouts returns groups of layouts that differ only in the order of day, month and year.
var usualLayouts = sync.OnceValue(func() (all [][]*Layout) {
	dates := [][]string{
		{"%d/%m/%y", "%m/%d/%y", "%y/%m/%d"},
		{"%d/%m/%Y", "%m/%d/%Y"},
		{"%d.%m.%y", "%m.%d.%y", "%y.%m.%d"},
		{"%d.%m.%Y", "%m.%d.%Y"},
		{"%d-%m-%y", "%m-%d-%y", "%y-%m-%d"},
		{"%d-%m-%Y", "%m-%d-%Y"},
		{"%d-%b-%y"},
		{"%d %b %y"},
		{"%Y-%m-%d"},
		{"%Y/%m/%d"},
	}
	for _, clock := range []string{"", " %H:%M", " %H:%M:%S", " %H:%M:%S.%f", " %I:%M %p", " %I:%M:%S %p"} {
		for _, orders := range dates {
			var group []*Layout
			for _, date := range orders {
				group = append(group, constantLayout(date+clock))
			}
			all = append(all, group)
		}
	}
	return all
})
