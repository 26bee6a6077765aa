// Package spec loads pipelines from files in YAML or SQL.
//
//	p, err := spec.Load("orders.sql", spec.Options{})
//	if err != nil {
//		return err // lists each mistake with its line and column
//	}
//
// A file that [Load] accepts can run: every name, type, expression and setting in it has been checked, and none is
// ignored. For any other file, Load returns [Problems]. Two files that differ only in comments, in the order of their
// sections or in batch limits have the same plan, with the same text and results.
//
// [Function] lets a file call functions written in Go, and package connector adds sources, sinks and external states.
// [LoadTests] reads the tests of a pipeline, which package spectest runs. engine.FromSpec runs a loaded pipeline inside
// your program, and package daemon gives a program the commands that run pipeline files.
package spec
