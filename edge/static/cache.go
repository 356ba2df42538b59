package static

import (
	"io"
	"net/http"
	"path"
	"strings"
	"sync"
	"time"
)

const (
	maxCachedFile = 64 << 10
	maxCacheSize  = 8 << 20
	// entryOverhead is an upper estimate of the memory that an entry, or one of its headers or sources, needs besides its text.
	entryOverhead = 128
	// cacheLifetime is how often the cache is emptied. That makes room for other files, and bounds the effect of a network file system
	// whose metadata lags.
	cacheLifetime = time.Second
)

// cacheKey has the parts of a request that select a file and its headers. Files that are stored compressed need more, and are not cached.
type cacheKey struct {
	host, path     string
	acceptEncoding string
	isRange        bool
}

func keyOf(r *http.Request) cacheKey {
	return cacheKey{r.Host, r.URL.EscapedPath(), r.Header.Get("Accept-Encoding"), r.Header.Get("Range") != ""}
}

// entry is the response for a small file. It never changes once it is cached.
type entry struct {
	header   http.Header
	content  []byte
	encoding string
	sources  []source
}

// source is a file or directory on which an entry depends.
type source struct {
	path  string
	stamp stamp
}

// isCurrent reports whether no source has changed or been replaced.
func (e *entry) isCurrent() bool {
	for _, s := range e.sources {
		if now, err := stampOfPath(s.path); err != nil || now != s.stamp {
			return false
		}
	}
	return true
}

func (e *entry) size() int {
	size := entryOverhead + len(e.content)
	for name, values := range e.header {
		size += entryOverhead + len(name) + len(strings.Join(values, ""))
	}
	for _, s := range e.sources {
		size += entryOverhead + len(s.path)
	}
	return size
}

// cache holds the recent responses for small files, and checks their sources before each use. The zero value is ready, and safe for
// concurrent use.
type cache struct {
	mu        sync.Mutex
	entries   map[cacheKey]*entry // guarded by mu
	size      int                 // of all entries added since clearedAt, at most maxCacheSize; guarded by mu
	clearedAt time.Time           // guarded by mu
}

// get returns the cached response for key, or nil if there is none or its files have changed.
func (c *cache) get(key cacheKey) *entry {
	c.mu.Lock()
	if time.Since(c.clearedAt) >= cacheLifetime {
		c.entries, c.size, c.clearedAt = map[cacheKey]*entry{}, 0, time.Now()
	}
	e := c.entries[key]
	c.mu.Unlock()

	if e == nil || !e.isCurrent() {
		return nil
	}
	return e
}

// add caches the response for a file or its compressed copy. It does nothing if the file is large, if the cache is full, or if a change
// of the file's sources could go unnoticed. Call get first, which creates the map.
func (c *cache) add(key cacheKey, dir folder, name string, sent *file, encoding string, header http.Header) {
	if sent.info.Size() > maxCachedFile {
		return
	}
	sources, ok := dir.sources(sourceNames(name))
	if !ok {
		return
	}
	e := &entry{header: header.Clone(), content: make([]byte, sent.info.Size()), encoding: encoding, sources: sources}
	e.header.Del("Connection") // the Site's caller sets it, for one request
	if _, err := io.ReadFull(sent.content(), e.content); err != nil {
		return
	}
	key.path = strings.Clone(key.path) // the entry must not retain the query
	key.host = strings.Clone(key.host)
	size := e.size() + len(key.host) + len(key.path) + len(key.acceptEncoding)

	c.mu.Lock()
	defer c.mu.Unlock()
	if c.size+size <= maxCacheSize {
		c.size += size
		c.entries[key] = e
	}
}

// sourceNames returns the names on which the response for a file depends. A directory's stamp changes whenever a name in it is added,
// removed or replaced, so the directories stand in for the names that do not exist.
func sourceNames(name string) []string {
	names := []string{name, rulesName}
	for _, e := range encodings {
		names = append(names, name+e.suffix)
	}
	for name != "." {
		name = path.Dir(name)
		names = append(names, name)
	}
	return names
}
