// Package sqlexpr binds SQL's expressions: it turns a syntax tree into a typed scalar expression, and reports every
// mistake with its position. The types and functions are those of package sqlfunc. A query's binder supplies a [Scope],
// which resolves whatever depends on the query: columns, aggregates, window functions and subqueries.
package sqlexpr
