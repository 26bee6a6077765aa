package main

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
)

// help is the parsed help text of one cobra command.
type help struct {
	description, usage, aliases, examples []string // lines
	commands, flags                       []item
}

// item is a row of a two-column list.
type item struct{ term, text string }

var (
	heading = regexp.MustCompile(`^[A-Z][A-Za-z ]*:$`)
	command = regexp.MustCompile(`^  (\S+) +(\S.*)$`)
	flag    = regexp.MustCompile(`^ {2,6}(-\S.*?)  +(\S.*)$`)
)

// parseHelp fails on a line that it does not understand, so that no page silently lacks part of the help.
func parseHelp(text string) (help, error) {
	description, rest, ok := strings.Cut(text, "\nUsage:\n")
	if !ok {
		return help{}, errors.New("the help has no Usage section")
	}
	h := help{description: strings.Split(strings.TrimSpace(description), "\n")}
	section := "Usage:"
	for line := range strings.SplitSeq(rest, "\n") {
		trimmed := strings.TrimSpace(line)
		switch {
		case trimmed == "", strings.HasPrefix(line, `Use "`):
		case heading.MatchString(line):
			section = line
		case section == "Usage:":
			h.usage = append(h.usage, trimmed)
		case section == "Aliases:":
			h.aliases = append(h.aliases, trimmed)
		case section == "Examples:":
			h.examples = append(h.examples, strings.TrimPrefix(line, "  "))
		case strings.HasSuffix(section, "Flags:") && flag.MatchString(line):
			m := flag.FindStringSubmatch(line)
			h.flags = append(h.flags, item{m[1], m[2]})
		case strings.HasSuffix(section, "Flags:") && len(h.flags) > 0:
			h.flags[len(h.flags)-1].text += " " + trimmed
		case strings.HasSuffix(section, "Commands:") && command.MatchString(line):
			if m := command.FindStringSubmatch(line); m[1] != "help" {
				h.commands = append(h.commands, item{m[1], m[2]})
			}
		default:
			return help{}, fmt.Errorf("unexpected line in the section %q: %q", section, line)
		}
	}
	return h, nil
}
