package timefmt

import (
	"errors"
	"strings"
	"sync"
)

// unreadText is an ErrNeedsLayout with the text that could not be read.
type unreadText struct {
	error
	text string
}

func (e *unreadText) Unwrap() error { return e.error }

// LayoutRemedy returns the advice for an ErrNeedsLayout. It offers only layouts that read the refused text. spell
// returns the setting of a layout, as the user would write it.
func LayoutRemedy(err error, spell func(layout string) string) string {
	switch fitting := fittingLayouts(err); len(fitting) {
	case 0:
		return "correct the value, or describe it in the notation of strftime with " + spell("…")
	case 1:
		return "set " + spell(fitting[0])
	default:
		return "set " + spell(fitting[0]) + " if the day comes first, or " + spell(fitting[1]) + " if the month does"
	}
}

// fittingLayouts returns the usual layouts that read the text of an ErrNeedsLayout. If there are two, the first has the
// day before the month, and the second the month before the day.
func fittingLayouts(err error) (fitting []string) {
	unread, ok := errors.AsType[*unreadText](err)
	if !ok || !strings.ContainsAny(unread.text, "0123456789") {
		return nil
	}
	for _, alternatives := range usualLayouts() {
		for _, layout := range alternatives {
			format := Format{Layout: layout}
			if _, err := format.parse(unread.text); err == nil {
				fitting = append(fitting, layout.String())
			}
		}
		if fitting != nil {
			break
		}
	}
	return fitting
}

// usualLayouts returns groups of layouts that differ only in the order of day and month.
var usualLayouts = sync.OnceValue(func() (all [][]*Layout) {
	dates := [][]string{
		{"%d/%m/%y", "%m/%d/%y"},
		{"%d/%m/%Y", "%m/%d/%Y"},
		{"%d.%m.%y", "%m.%d.%y"},
		{"%d.%m.%Y", "%m.%d.%Y"},
		{"%d-%m-%y", "%m-%d-%y"},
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
				layout, err := NewParseLayout(date + clock)
				if err != nil {
					panic(err) // they are constants
				}
				group = append(group, layout)
			}
			all = append(all, group)
		}
	}
	return all
})
