package sqlquery

import (
	"github.com/sqlc-dev/oliphant/ast"

	"github.com/tridentd/tridentd/internal/base/aggfunc"
	"github.com/tridentd/tridentd/internal/base/pgerror"
	"github.com/tridentd/tridentd/internal/compile/algebra"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
	"github.com/tridentd/tridentd/internal/lang/sql/sqlexpr"
)

// isWindowTiming reports whether a call, which may be nil, is of the built-in window_timing.
func (s *scope) isWindowTiming(call *ast.FuncCall) bool {
	name := aggfunc.WindowTiming.Name
	return call != nil && sqlexpr.FuncName(call) == name && !s.MeansGo(name) && !s.CallsRoutine(call)
}

// windowTiming binds window_timing(). The planner checks that its aggregate emits the updates of windows.
func (s *scope) windowTiming(call *ast.FuncCall) sqlfunc.Value {
	at := int(call.Location)
	switch {
	case len(call.Args) > 0 || call.AggStar || call.AggFilter != nil || call.Over != nil:
		return s.Errorf(pgerror.UndefinedFunction, at, "", "window_timing() takes no arguments, FILTER or OVER")
	case s.AdHoc:
		return s.Errorf(pgerror.FeatureNotSupported, at, "read a materialized view with emit = 'updates' that selects it",
			"window_timing() is not available in a query that is computed once")
	case s.groups == nil:
		return s.Errorf(pgerror.GroupingError, at, "select it in the query that has the GROUP BY",
			"window_timing() needs a GROUP BY of windows")
	}
	defer s.enterCall(call)()
	fn := aggfunc.WindowTiming
	return sqlfunc.Value{X: s.groups.call(algebra.Call{Fn: fn.Name}, fn.Result()), Type: sqlfunc.Text}
}
