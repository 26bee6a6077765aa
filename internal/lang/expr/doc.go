// Package expr is the expression language of YAML pipelines (docs/reference/expressions.md). It parses an expression,
// resolves its names in a Scope, and translates it to a typed scalar.Expr.
//
// The grammar is that of github.com/expr-lang/expr, and package ast parses it. Parse and Bind report all errors with
// byte offsets.
package expr
