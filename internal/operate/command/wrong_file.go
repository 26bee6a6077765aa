package command

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/base/secret"
)

// missingFileError says that a command's arguments do not begin with a pipeline's file.
type missingFileError struct {
	args []string
	// isData is set if the first argument is a file of records.
	isData bool
	// takesOnlyFile is set if the command has no other argument.
	takesOnlyFile bool
}

func (e *missingFileError) Error() string {
	switch {
	case len(e.args) == 0:
		return "name the pipeline's file"
	case e.isData:
		return e.args[0] + " is data"
	}
	return e.args[0] + ": no such file"
}

// noteOnlyFile tells an error about a missing file that the command has no other argument.
func noteOnlyFile(err error) {
	if missing, ok := errors.AsType[*missingFileError](err); ok {
		missing.takesOnlyFile = true
	}
}

// maxSuggestedFiles is how many pipeline files of the current directory an error offers.
const maxSuggestedFiles = 3

// suggestFile adds the command lines that the user may have meant to an error about a missing file. It returns other
// errors unchanged. typed is the command line without the program's name.
func suggestFile(err error, cmd *cobra.Command, typed []string) error {
	missing, ok := errors.AsType[*missingFileError](err)
	if !ok || len(missing.args) > 0 && namesFile(missing.args[0]) && !missing.isData {
		return err
	}
	files, rest := missing.meant(pipelineFilesHere())
	if missing.takesOnlyFile {
		rest = nil
	}
	flags := flagsIn(cmd, typed) // without one such as --dry-run, the command would do something else
	afterFile := slices.Concat(rest, flags)
	if slices.ContainsFunc(rest, isFlag) {
		afterFile = slices.Concat(flags, []string{"--"}, rest)
	}
	var lines strings.Builder
	for _, file := range files {
		lines.WriteString("\n  " + cmd.CommandPath())
		for _, word := range append([]string{file}, afterFile...) {
			lines.WriteString(" " + cmdline.Quote(secret.MaskPasswords(word))) // maskArguments cannot find a quoted word
		}
	}
	return fmt.Errorf("%w; the first argument is a pipeline in SQL or YAML:%s", err, lines.String())
}

// flagsIn returns the flags of a command line with their values, as they were typed.
func flagsIn(cmd *cobra.Command, typed []string) (flags []string) {
	isValue := false
	for _, word := range typed {
		if word == "--" && !isValue {
			break
		}
		if isValue || isFlag(word) {
			flags = append(flags, word)
		}
		isValue = !isValue && needsValue(cmd, word)
	}
	return flags
}

func isFlag(word string) bool { return len(word) > 1 && word[0] == '-' }

// needsValue reports whether a word is a flag whose value is the next word.
func needsValue(cmd *cobra.Command, word string) bool {
	var flag *pflag.Flag
	if name, isLong := strings.CutPrefix(word, "--"); isLong {
		flag = cmd.Flags().Lookup(name)
	} else if isFlag(word) && len(word) == 2 {
		flag = cmd.Flags().ShorthandLookup(word[1:])
	}
	return flag != nil && flag.NoOptDefVal == ""
}

// meant returns the files that the user may have meant, and the arguments that would follow them. here has the pipelines
// of the current directory.
func (e *missingFileError) meant(here []string) (files, rest []string) {
	if i := slices.IndexFunc(e.args, func(arg string) bool { return isPipelineFile(arg) && isFile(arg) }); i >= 0 {
		return e.args[i : i+1], slices.Concat(e.args[:i], e.args[i+1:])
	}
	if len(e.args) > 0 {
		if files := namedLike(e.args[0], here); len(files) > 0 {
			return files, e.args[1:]
		}
	}
	if len(here) == 0 || len(here) > maxSuggestedFiles {
		return []string{"FILE"}, e.args
	}
	return here, e.args
}

// namedLike returns those of the given pipeline files that have the name of arg, apart from the extensions.
func namedLike(arg string, pipelines []string) (files []string) {
	stem, _, _ := strings.Cut(filepath.Clean(arg), ".")
	for _, file := range pipelines {
		if name := strings.TrimSuffix(file, filepath.Ext(file)); name == arg || name == stem {
			files = append(files, file)
		}
	}
	return files
}

// pipelineFilesHere returns the files in the current directory that are named like pipelines.
func pipelineFilesHere() []string {
	entries, _ := os.ReadDir(".") // without them, the advice has a placeholder
	var files []string
	for _, entry := range entries {
		name := entry.Name()
		isTest := strings.HasSuffix(name, "_test"+filepath.Ext(name))
		if isPipelineFile(name) && !isTest && !entry.IsDir() && !strings.HasPrefix(name, ".") {
			files = append(files, name)
		}
	}
	return files
}

// dataExtensions are the usual extensions of the files that a source reads.
var dataExtensions = []string{
	".csv", ".tsv", ".jsonl", ".ndjson", ".parquet", ".avro", ".log", ".gz", ".zst", ".bz2", ".xz",
}

// suggestInit returns the error for a first argument that could not be loaded as a pipeline. If the file is named like
// data, the error says how to get a pipeline that reads it.
func (h help) suggestInit(args []string, err error) error {
	file := args[0]
	command := fmt.Sprintf("%s init --sql %s", h.program, cmdline.Quote(file))
	switch ext := strings.ToLower(filepath.Ext(file)); {
	case slices.Contains(dataExtensions, ext) && len(namedLike(file, pipelineFilesHere())) > 0: // init has written it
		return cmdline.UsageError(&missingFileError{args: args, isData: true})
	case slices.Contains(dataExtensions, ext):
		return cmdline.UsageErrorf("%s is data, not a pipeline in SQL or YAML. To write a pipeline that reads it, run:\n  %s", file, command)
	case ext == ".json" || ext == ".txt": // these may also hold a pipeline with a mistake
		return cmdline.UsageErrorf("%w\nIf %s is data, write a pipeline that reads it:\n  %s", err, file, command)
	}
	return cmdline.UsageError(err)
}
