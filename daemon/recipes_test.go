package daemon_test

import (
	"testing"

	"github.com/tridentd/tridentd/internal/test/e2e"
)

// TestTutorialAndRecipes follows the pages that need no server. TestPagesWithPostgres follows the others.
func TestTutorialAndRecipes(t *testing.T) {
	for _, page := range []string{
		"docs/recipes/deduplicate.md", "docs/recipes/top-n.md", "docs/recipes/last-hour.md",
		"docs/recipes/change-a-pipeline.md", "docs/recipes/recover-a-lost-disk.md", "docs/recipes/source-transactions.md",
	} {
		t.Run(page, func(t *testing.T) {
			s := &e2e.Terminal{T: t, Dir: t.TempDir()}
			s.FollowPage(page, "DATABASE_URL", s.Shell(nil))
		})
	}
}
