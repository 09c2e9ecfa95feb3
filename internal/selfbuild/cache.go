package selfbuild

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"time"
)

// keptCopies bounds the cache. A copy takes tens of megabytes, and each upgrade adds one.
const keptCopies = 4

// CountingCopy returns the path of a msgpath that is the running one with counters. The first
// call builds it in the user's cache directory, and says so on log.
func CountingCopy(ctx context.Context, log io.Writer) (string, error) {
	cache, err := os.UserCacheDir()
	if err != nil {
		return "", fmt.Errorf("find the cache directory: %w", err)
	}
	key, err := fingerprint()
	if err != nil {
		return "", err
	}
	return cached(filepath.Join(cache, "msgpath", "counting"), key, func(output string) error {
		if err := findGo(); err != nil {
			return err
		}
		source, err := Own()
		if err != nil {
			return err
		}
		fmt.Fprintf(log, "msgpath: building a counting copy from %s; this happens once and can take a few minutes\n", source)
		return source.Build(ctx, "cmd/msgpath", "msgpathcounters", output)
	})
}

// fingerprint identifies the running binary by content, since not every build has a version.
func fingerprint() (string, error) {
	self, err := os.Executable()
	if err != nil {
		return "", err
	}
	content, err := os.ReadFile(self)
	if err != nil {
		return "", err
	}
	sum := sha256.Sum256(content) //msgpath:uncounted of the executable, not a message
	return fmt.Sprintf("%x", sum[:12]), nil
}

// cached returns the program stored under key, and builds it if it is missing. It appears by
// rename, so an interrupted or concurrent build never leaves a partial one.
func cached(cache, key string, build func(output string) error) (string, error) {
	dir := filepath.Join(cache, key)
	program := filepath.Join(dir, "msgpath"+exeSuffix)
	if _, err := os.Stat(program); err == nil {
		_ = os.Chtimes(dir, time.Time{}, time.Now()) // for evict; the cache may be read-only
		return program, nil
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return "", fmt.Errorf("create the cache directory: %w", err)
	}
	partial := filepath.Join(dir, "partial-"+rand.Text())
	defer os.Remove(partial)
	if err := build(partial); err != nil {
		return "", err
	}
	if err := os.Rename(partial, program); err != nil {
		return "", err
	}
	evict(cache)
	return program, nil
}

// evict removes the least recently used copies. What it cannot remove only costs disk space.
func evict(cache string) {
	entries, _ := os.ReadDir(cache)
	used := make(map[string]time.Time)
	for _, entry := range entries {
		if info, err := entry.Info(); err == nil {
			used[entry.Name()] = info.ModTime()
		}
	}
	newestFirst := slices.SortedFunc(maps.Keys(used), func(a, b string) int { return used[b].Compare(used[a]) })
	for _, key := range newestFirst[min(keptCopies, len(used)):] {
		_ = os.RemoveAll(filepath.Join(cache, key))
	}
}
