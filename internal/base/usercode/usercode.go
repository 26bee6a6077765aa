// Package usercode finds the lines of a user's Go program in the call stack, for error messages. It also marks the
// errors of such a program that are transient.
package usercode

import (
	"fmt"
	"path"
	"reflect"
	"runtime"
	"slices"
	"strings"
)

const ownDir = "/internal/base/usercode"

// engineDirs are the packages that call the user's functions, or that the user calls.
var engineDirs = []string{"/engine", "/agg", ownDir, "/internal/base/probe", "/internal/runtime/verify/purity"}

// moduleDir is the directory of this module as stack frames spell it, which depends on how the program was built.
var moduleDir = func() string {
	_, file, _, _ := runtime.Caller(0)
	return strings.TrimSuffix(path.Dir(file), ownDir)
}()

// callers returns the calling goroutine's innermost stack frames.
func callers() (all []runtime.Frame) {
	var pcs [64]uintptr
	frames := runtime.CallersFrames(pcs[:runtime.Callers(2, pcs[:])])
	for more := true; more; {
		var f runtime.Frame
		f, more = frames.Next()
		all = append(all, f)
	}
	return all
}

// inEngine reports whether a frame belongs to one of engineDirs.
func inEngine(f runtime.Frame) bool {
	dir, inModule := strings.CutPrefix(path.Dir(f.File), moduleDir)
	ours := inModule && slices.Contains(engineDirs, dir)
	return ours && !strings.HasSuffix(f.File, "_test.go")
}

// position names a frame's file without its directory, so that it is the same on every machine.
func position(f runtime.Frame) string { return fmt.Sprintf("%s:%d", path.Base(f.File), f.Line) }

// CallSite returns " (at FILE:LINE)" for the user's call into package engine.
func CallSite() string {
	frames := callers()
	i := slices.IndexFunc(frames, func(f runtime.Frame) bool { return !inEngine(f) })
	if i < 0 {
		return ""
	}
	return " (at " + position(frames[i]) + ")"
}

// PanicSite returns the file and line at which the current panic began. If that is in code that the user's function
// called, it adds the line of that call. It returns "" if no user code is involved. It must be called by a deferred
// function.
func PanicSite() string {
	frames := callers()
	frames = frames[slices.IndexFunc(frames, func(f runtime.Frame) bool { return f.Function == "runtime.gopanic" })+1:]
	frames = slices.DeleteFunc(frames, func(f runtime.Frame) bool {
		return strings.HasPrefix(f.Function, "runtime.") || strings.HasPrefix(f.Function, "internal/runtime/")
	})
	end := slices.IndexFunc(frames, inEngine)
	if end < 0 {
		end = len(frames)
	}
	for end > 0 && strings.HasPrefix(frames[end-1].Function, "reflect.Value.") { // a check is observing the function
		end--
	}
	switch end {
	case 0:
		return ""
	case 1:
		return " (at " + position(frames[0]) + ")"
	}
	return " (at " + position(frames[0]) + ", called from " + position(frames[end-1]) + ")"
}

// frameOf returns the frame at which a function begins.
func frameOf(function any) runtime.Frame {
	f := runtime.FuncForPC(reflect.ValueOf(function).Pointer())
	if f == nil {
		return runtime.Frame{}
	}
	file, line := f.FileLine(f.Entry())
	return runtime.Frame{Function: f.Name(), File: file, Line: line, Entry: f.Entry()}
}

// IsEngineFunction reports whether a function is the engine's own, such as an adapter for a function of the user.
func IsEngineFunction(function any) bool { return inEngine(frameOf(function)) }

// Describe returns the name of a function, followed by " (at FILE:LINE)" if it is known where that is declared.
func Describe(function any) string {
	f := frameOf(function)
	if name, isMethodValue := strings.CutSuffix(f.Function, "-fm"); isMethodValue {
		f = methodOf(f.Entry, name)
	}
	name := path.Base(f.Function)
	if f.File == "" {
		return name
	}
	return name + " (at " + position(f) + ")"
}
