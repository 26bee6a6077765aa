package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

// The engine has no switch for its digests, as every guarantee of replay rests on them. What they cost is measured against a build
// in which the go command takes an edited copy for their file.

const digestFile = "internal/runtime/compute/digest.go"

// undigested is the text of digestFile with no key or value hashed and nothing folded. Records and bytes are still counted.
func undigested(text string) (string, error) {
	for _, edit := range [][2]string{
		{"return digest(bits.RotateLeft64(uint64(d)^v*prime2, 31) * prime1)", "_ = bits.UintSize\n\treturn d"},
		{"xxhash.Sum64(b)", "0"},
	} {
		if !strings.Contains(text, edit[0]) {
			return "", fmt.Errorf("%s no longer has %q: adapt bench/cmd/bench/undigested.go", digestFile, edit[0])
		}
		text = strings.ReplaceAll(text, edit[0], edit[1])
	}
	return text, nil
}

// buildUndigested makes ours without digests, and returns the program's path.
func (b *bench) buildUndigested(ctx context.Context) (string, error) {
	bin := b.bin("undigested")
	text, err := os.ReadFile(filepath.Join(b.root, digestFile))
	if err != nil {
		return "", err
	}
	edited, err := undigested(string(text))
	if err != nil {
		return "", err
	}
	// Relative to where the go command runs: a path that it spells otherwise, through a link, would be ignored.
	overlay, err := json.Marshal(map[string]map[string]string{"Replace": {digestFile: bin + ".go"}})
	if err != nil {
		return "", err
	}
	if err := errors.Join(os.WriteFile(bin+".go", []byte(edited), 0o644), os.WriteFile(bin+".json", overlay, 0o644)); err != nil {
		return "", err
	}
	return bin, b.compile(ctx, "ours", bin, "-overlay", bin+".json")
}
