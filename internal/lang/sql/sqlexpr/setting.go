package sqlexpr

import (
	"cmp"
	"strings"

	"github.com/tridentd/tridentd/internal/base/pgerror"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
)

// currentSetting binds current_setting in a view, or in a query without a session. Those have only a time zone.
func (b *Binder) currentSetting(at int, args []sqlfunc.Value) sqlfunc.Value {
	if anyBad(args...) {
		return sqlfunc.Value{}
	}
	overloads := [][]sqlfunc.Type{{sqlfunc.Text}, {sqlfunc.Text, sqlfunc.Bool}}
	_, _, err := sqlfunc.ChooseOverload("current_setting", overloads, sqlfunc.Types(args))
	if b.report(at, err) {
		return sqlfunc.Value{}
	}
	if name := args[0].X; name.Op != scalar.Constant || !strings.EqualFold(name.Value.String(), "timezone") {
		return b.Errorf(pgerror.FeatureNotSupported, at,
			"write the value, or keep the column that it is compared with and filter on that when you read the view",
			"current_setting takes only 'TimeZone' here, because the other settings belong to a session")
	}
	zone := sqlfunc.Constant(sqlfunc.Text, value.StringOf(cmp.Or(b.Locale.Zone, "UTC")))
	return IfValue(sqlfunc.NotNull(args[len(args)-1].X), zone, sqlfunc.Null(sqlfunc.Text))
}
