// Package pgviews tests from end to end how a pipeline imports PostgreSQL's views, and keeps them correct through
// schema changes, deployments and failovers. The tests need the build tag realsql.
package pgviews
