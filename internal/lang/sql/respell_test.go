package sql

import (
	"go/scanner"
	"go/token"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
)

func TestSettingsInHintsAreSpelledAsInSQL(t *testing.T) {
	for hint, want := range map[string]string{
		"or set on_bad_record: skip or dead_letter, or wait":  "or SET on_bad_record = 'skip' or 'dead_letter', or wait",
		"set layout: lines or layout: values":                 "set layout = 'lines' or layout = 'values'",
		"set decode: {csv: {nulls: unquoted}} to read them":   "set format = 'csv', nulls = 'unquoted' to read them",
		`for example null_values: ["NA", ""]`:                 "for example null_values = 'NA', null_values = ''",
		"for example url: ${DATABASE_URL}":                    "for example url = '${DATABASE_URL}'",
		"set types: {at: {zone: UTC}}":                        `set "types.at.zone" = 'UTC'`,
		"dead_letters: {kafka: {topic: dead}}":                "SET dead_letters.kafka.topic = 'dead'",
		"keep the ledger longer (ledger: retention)":          "keep the ledger longer (ledger.retention)",
		"set flattened: true (Flattened in Go)":               "set flattened = 'true'",
		"list it under optional_columns in the file settings": "list it in the option optional_columns",
		// These mention no setting, or none that can be read.
		"known: a, b":                     "known: a, b",
		"it has one or more: check them":  "it has one or more: check them",
		"set types: {at: ":                "set types: {at: ",
		"add the option ttl = '30d', too": "add the option ttl = '30d', too",
	} {
		if got := spellHint(hint); got != want {
			t.Errorf("%s\n got %s\nwant %s", hint, got, want)
		}
	}
}

// TestNoAdviceOfTheRuntimeStaysInYAML passes the texts of the packages that serve both languages through spellSettings.
func TestNoAdviceOfTheRuntimeStaysInYAML(t *testing.T) {
	inYAML := regexp.MustCompile(`\b(set|add|use|remove|as in) [a-z_]+: [^ ]|\([a-z_]+: [a-z_]+\)|in the file settings|in Go\)`)
	found := 0
	for _, pattern := range []string{
		"emitter/*", "sink/*", "connect/*", "txstate/*", "internal/op/*", "internal/format/*", "internal/runtime/*",
	} {
		files, err := filepath.Glob(filepath.Join("../../..", pattern, "*.go"))
		if err != nil {
			t.Fatal(err)
		}
		for _, file := range files {
			for _, text := range stringsIn(t, file) {
				if !inYAML.MatchString(text) || strings.HasSuffix(file, "_test.go") {
					continue
				}
				found++
				if strings.HasSuffix(text, "[") { // the program appends the items
					text += "x]" + strings.Repeat("}", strings.Count(text, "{"))
				}
				if spelled := spellSettings(text); inYAML.MatchString(spelled) {
					t.Errorf("%s: a pipeline in SQL would be told: %s", file, spelled)
				}
			}
		}
	}
	if found == 0 {
		t.Error("no text mentions a setting")
	}
}

// stringsIn returns the string literals of a Go file.
func stringsIn(t *testing.T, file string) (all []string) {
	t.Helper()
	src, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	var s scanner.Scanner
	s.Init(token.NewFileSet().AddFile(file, -1, len(src)), src, nil, 0)
	for _, kind, literal := s.Scan(); kind != token.EOF; _, kind, literal = s.Scan() {
		if text, err := strconv.Unquote(literal); kind == token.STRING && err == nil {
			all = append(all, text)
		}
	}
	return all
}
