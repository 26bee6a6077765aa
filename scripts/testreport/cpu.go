package main

import (
	"cmp"
	"encoding/csv"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
)

// cpuVar names the file in which a run collects CPU times. The file has one line for each process that has ended:
//
//	kind <tab> seconds in user mode <tab> seconds in the kernel <tab> name
//
// The times include those of the children that the process has waited for. scripts/servers adds the lines of servers.
const cpuVar = "TRIDENTD_TEST_CPU"

const (
	kindCompile = "compile"
	kindLink    = "link"
	kindTest    = "test"
	kindServer  = "server"
)

// sections are the parts of the table, in order. Each lists the names that take at least minSeconds.
var sections = []struct {
	kind, title string
	minSeconds  float64
}{
	{kindCompile, "compiling", 10},
	{kindLink, "linking", 10},
	{kindTest, "test binaries", 0},
	{kindServer, "servers", 0},
}

// runAndRecord runs a command, and appends its CPU time to the file that cpuVar names, if that variable is set.
func runAndRecord(cmd *exec.Cmd, kind, name string) error {
	runErr := run(cmd)
	path := os.Getenv(cpuVar)
	if path == "" || cmd.ProcessState == nil {
		return runErr
	}
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o644)
	if err != nil {
		return errors.Join(runErr, err)
	}
	user := cmd.ProcessState.UserTime().Seconds()
	system := cmd.ProcessState.SystemTime().Seconds()
	_, err = fmt.Fprintf(file, "%s\t%.3f\t%.3f\t%s\n", kind, user, system, name)
	return errors.Join(runErr, err, file.Close())
}

// usage is the CPU time of some processes.
type usage struct {
	seconds   float64
	processes int
}

func (u usage) plus(other usage) usage {
	return usage{seconds: u.seconds + other.seconds, processes: u.processes + other.processes}
}

// readUsage adds up the lines of a file of CPU times, by kind and then by name.
func readUsage(in io.Reader) (map[string]map[string]usage, error) {
	reader := csv.NewReader(in)
	reader.Comma = '\t'
	reader.FieldsPerRecord = 4
	lines, err := reader.ReadAll()
	if err != nil {
		return nil, err
	}
	kinds := map[string]map[string]usage{}
	for _, line := range lines {
		kind, name := line[0], line[3]
		user, userErr := strconv.ParseFloat(line[1], 64)
		system, systemErr := strconv.ParseFloat(line[2], 64)
		if err := errors.Join(userErr, systemErr); err != nil {
			return nil, err
		}
		if kinds[kind] == nil {
			kinds[kind] = map[string]usage{}
		}
		kinds[kind][name] = kinds[kind][name].plus(usage{seconds: user + system, processes: 1})
	}
	return kinds, nil
}

// printUsage prints the table of CPU times, with the largest first in each section. It removes the prefixes from names.
func printUsage(in io.Reader, out io.Writer, prefixes []string) error {
	kinds, err := readUsage(in)
	if err != nil {
		return err
	}
	var pairs []string
	for _, prefix := range prefixes {
		pairs = append(pairs, prefix, "")
	}
	shorten := strings.NewReplacer(pairs...)
	printLine := func(u usage, text string) { fmt.Fprintf(out, "%9.1f %9d  %s\n", u.seconds, u.processes, text) }

	fmt.Fprintln(out, "  seconds processes")
	var all usage
	for _, section := range sections {
		byName := kinds[section.kind]
		var total usage
		for _, u := range byName {
			total = total.plus(u)
		}
		all = all.plus(total)
		printLine(total, section.title)
		for _, name := range largestFirst(byName) {
			if byName[name].seconds >= section.minSeconds {
				printLine(byName[name], "  "+shorten.Replace(name))
			}
		}
	}
	printLine(all, "in all")
	return nil
}

func largestFirst(byName map[string]usage) []string {
	return slices.SortedFunc(maps.Keys(byName), func(a, b string) int {
		return cmp.Or(cmp.Compare(byName[b].seconds, byName[a].seconds), cmp.Compare(a, b))
	})
}
