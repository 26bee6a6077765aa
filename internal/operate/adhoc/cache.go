package adhoc

import (
	"fmt"
	"sync"

	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
)

// Each of the cache's two generations may use 1/cacheShare of the memory for queries.
const cacheShare = 128

// cacheKey is all that a statement's plan depends on, besides the catalog.
type cacheKey struct {
	text, env, types string
	form             form
}

func keyOf(text string, given []sqlfunc.Type, env *Env, f form) cacheKey {
	key := cacheKey{text: text, form: f}
	if env != nil {
		key.env = env.Key
	}
	if len(given) > 0 {
		key.types = fmt.Sprintf("%#v", given)
	}
	return key
}

// cache keeps the statements that have been used lately. When the young generation is full, it replaces the old one.
type cache struct {
	limit int64 // of a generation, in bytes

	mu         sync.Mutex // guards the rest; a leaf
	young, old map[cacheKey]*Prepared
	size       int64 // of young
}

func (c *cache) get(key cacheKey) *Prepared {
	c.mu.Lock()
	defer c.mu.Unlock()
	p := c.young[key]
	if p == nil && c.old[key] != nil {
		p = c.old[key]
		c.add(key, p)
	}
	return p
}

func (c *cache) put(key cacheKey, p *Prepared) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if p.Size <= c.limit/4 {
		c.add(key, p)
	}
}

// REQUIRES: c.mu is held.
func (c *cache) add(key cacheKey, p *Prepared) {
	if c.young == nil || c.size+p.Size > c.limit {
		c.old = c.young
		c.young = map[cacheKey]*Prepared{}
		c.size = 0
	}
	c.young[key], c.size = p, c.size+p.Size
}
