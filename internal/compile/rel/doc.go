// Package rel is the relational plan of a pipeline: what is computed, independent of the language that it is written
// in and of where it runs.
//
// A Plan is a directed acyclic graph in which each Node refers to its inputs. Rows start in a Scan, pass through steps
// that work on one row at a time, and enter an Operator, which brings together the rows with equal keys. They leave the
// plan through a Write or an Answer.
//
//	Scan -> Filter -> Project -> Aggregate -> Filter -> Write
//
// A column has a name for people and an ID that is unique in the plan, so no node depends on the position of a column.
// A step passes all columns of its input through and may define more. An operator defines all columns of its results.
//
// There is no union node. An operator has an Input for each path that leads to it, and a sink has a Write for each.
// The steps after a union are repeated on each path, because the paths can differ in their columns and types.
//
// A front end fills in the nodes, and reports mistakes, because only it knows where they are written. Once it hands the
// plan over, nothing modifies it: Rewrite returns a new one. A Deriver computes the Properties of nodes. A plan refers
// to sources, sinks and Go functions by name, so it can be printed and stored without their settings or secrets.
package rel
