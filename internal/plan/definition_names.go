package plan

// This file has the stored names that both the SQL compiler and package plandiff depend on.

// QueryStep returns the step of a Path that stands for a whole query in SQL.
func QueryStep(q QueryPlan) string { return "query " + q.Query }
