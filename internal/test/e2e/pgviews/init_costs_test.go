//go:build realsql

package pgviews_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/internal/test/e2e"
)

func TestPostgresInitNamesCostlySteps(t *testing.T) {
	t.Parallel()
	r := e2e.NewReplicated(t, `
CREATE TABLE tags (id int PRIMARY KEY, name text);
CREATE TABLE posts (id int PRIMARY KEY, tag_ids int[]);
CREATE VIEW left_out AS SELECT id FROM posts TABLESAMPLE SYSTEM (1);
CREATE VIEW tagged AS SELECT p.id, t.name FROM posts p JOIN tags t ON t.id = ANY (p.tag_ids)`)
	text, notes := r.Initialize("--views")
	before, _, _ := strings.Cut(text, " JOIN ")
	line := strings.Count(before, "\n") + 1
	r.Tells(notes, fmt.Sprintf("view tagged gets slower as the tables grow: line %d: the join over posts and tags", line))
}
