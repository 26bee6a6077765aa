package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

// buildBaseline builds bench/ours as of the commit that -baseline names, and returns the program's path. A program that
// an earlier call left in -dir is reused.
func (b *bench) buildBaseline(ctx context.Context) (bin string, err error) {
	out, err := outputIn(ctx, b.root, "git", "rev-parse", "--verify", "--end-of-options", b.baseline+"^{commit}")
	if err != nil {
		return "", fmt.Errorf("-baseline %s is not a commit of this repository: %w", b.baseline, err)
	}
	commit := strings.TrimSpace(out)
	bin = b.bin("ours-" + commit)
	if _, err := os.Stat(bin); err == nil {
		return bin, nil
	}
	b.say("building %s", b.baseline)
	tree, err := os.MkdirTemp("", "tridentd-baseline")
	if err != nil {
		return "", err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(tree)) }()
	archive := filepath.Join(tree, "source.tar")
	if _, err := outputIn(ctx, b.root, "git", "archive", "--output", archive, commit); err != nil {
		return "", err
	}
	if _, err := outputIn(ctx, tree, "tar", "-xf", archive); err != nil {
		return "", err
	}
	old := bench{root: tree}
	return bin, old.compile(ctx, "ours", bin)
}

// outputIn runs a command in a directory and returns its standard output.
func outputIn(ctx context.Context, dir string, args ...string) (string, error) {
	var stderr bytes.Buffer
	cmd := exec.CommandContext(ctx, args[0], args[1:]...)
	cmd.Dir, cmd.Stderr = dir, &stderr
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("%s %s: %w: %s", args[0], args[1], err, bytes.TrimSpace(stderr.Bytes()))
	}
	return string(out), nil
}

// atBaseline returns the same run of another build.
func (b *bench) atBaseline(p *program, bin string) *program {
	old := *p
	old.name += " at " + b.baseline
	old.command = func(r *request) (args, env []string) {
		args, env = p.command(r)
		args[0] = bin
		return args, env
	}
	return &old
}
