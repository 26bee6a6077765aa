package spec

import "github.com/tridentd/tridentd/internal/lang/diag"

// Problem is one error in a pipeline file. It has these fields:
//
//	File         string
//	Line, Column int    // from 1; columns count characters; both are 0 for the whole file
//	Msg          string
//	Hint         string // a suggested fix; may be empty
//	Source       string // the source line without its line ending, with secrets masked
//
// Its Error method returns the position and the message, followed by the source line with a caret and the hint.
type Problem = diag.Problem

// Problems is a []Problem that lists all errors in one file, ordered by position. Its Error method prints them all, and
// its Unwrap method lets errors.As find a single Problem.
type Problems = diag.Problems
