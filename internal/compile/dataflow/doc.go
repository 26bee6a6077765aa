// Package dataflow is the checked logical graph of a pipeline: what is computed, over typed columns, independent of the
// language that the pipeline is written in. A front end builds a Graph, and package vecop compiles it to a plan.
//
// Rows start in a Stage, which reads a Source or the results of an Operator. They flow through the stage's branches.
// A Branch is a list of Steps, which work on rows within one task. Its last step forks, or hands the rows to a sink or
// to an Operator, which brings together the rows of all tasks by key and starts the next Stage.
//
//	Source -> Stage -> Branch: Filter, Set, ... , Combine -> Operator: Aggregate -> Stage -> Branch: ... , Write
//
// Step and Operator are sealed: the linter reports a type switch that lacks a new kind and has no default.
//
// # Building a graph
//
// A front end adds sources, static tables and operators to a Graph, each operator after those that feed it. It then
// fills the stages in the same order. An Env resolves field names at one point of a branch, creates the steps, and
// records which columns are read. Before it fills the stage after an operator, the front end calls the operator's
// Declare method. Graph.Finish derives state schemas and prunes unused columns; the graph is immutable from then on.
//
// The front end reports mistakes, because only it knows where they are. Finish requires a graph without any.
//
// A stream that merges several inputs appears once for each path that leads to it, because each path has its own
// columns. The paths meet at an operator or a sink.
package dataflow
