// Package expr compiles the expressions of YAML pipelines to loops over columns.
//
// An expression is a pure function of its row, Batch.Time and Batch.Rand: the same records give the same values and
// errors on any machine. It cannot observe the machine's clock, locale, time zone or map order. An integer overflow is
// an error for that row and never wraps.
//
// The grammar is that of github.com/expr-lang/expr, and package ast parses it. This package defines types, semantics
// and execution (see docs/reference/expressions.md). Parse and Check report all errors with byte offsets. Compile
// returns a Program, which is evaluated for a selection of the rows of a vec.Rows. A row that fails is null and is
// reported in Context.Errs.
//
// A Program owns scratch memory, so each task needs its own. A result of Eval may refer to that memory, and is valid
// until the next Eval of the same Program.
package expr
