package spec

import (
	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/lang/pipeline"
)

// Purity declares what the result of a Go function depends on. The engine trusts the declaration; the determinism check
// detects a function that violates it. Its String method returns its name.
type Purity = scalar.Purity

// The purities.
const (
	// Pure means that the result depends only on the arguments. The function may be called repeatedly for the same row,
	// and in any order. Ad hoc queries can call it too, with any arguments.
	Pure = scalar.Pure
	// OfBatch means that the result depends only on the arguments and on the recorded values that a *Call provides.
	OfBatch = scalar.OfBatch
	// Outside means that the result depends on external data, such as a server or a file that other processes change. A
	// replay may produce a different result, and validate reports this.
	Outside = scalar.Outside
)

// Call is the first parameter of a function whose purity is OfBatch. A *Call has these methods:
//
//	Time() time.Time    the batch timestamp, in UTC
//	Rand() *batch.Rand  random numbers for this call and record; each call of Rand restarts the sequence
type Call = scalar.Call

// Func is a Go function that expressions in a pipeline file can call by name. [Function] makes one. It has this
// method:
//
//	Version(version string) Func
//
// Version returns the function with a version, which is part of the plan; the default is empty. Set a new one whenever
// the function's results change. The views and states that call it then count as changed, and need a migration.
// Otherwise they would silently mix the results of the old and the new code.
type Func = pipeline.Func

// Function registers a Go function: Function("country", func(ip string) (string, error) { … }, Pure) lets expressions
// call country(ip).
//
// Its parameters and result are string, int64, int, float64, bool, decimal.Decimal, time.Time, []byte, or slices of
// these except []byte. A pointer to one of them accepts or returns null. Passing null to any other parameter causes a
// bad record, as with built-in functions. Expressions are checked against these types when the file is loaded.
//
// An optional second result is an error. It causes a bad record or, if marked with engine.Transient, a retry of the
// batch. A panic also causes a bad record. The function must be safe for concurrent use.
func Function(name string, f any, purity Purity) Func {
	return pipeline.Function(name, f, purity)
}
