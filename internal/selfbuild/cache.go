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

// maxCachedCopies bounds the cache. A copy takes tens of megabytes, and each upgrade of msgpath adds one.
const maxCachedCopies = 4

// CountingCopy returns the path of a copy of the running msgpath that is built with counters enabled. The first
// call builds the copy in the user's cache directory, and reports that to log.
func CountingCopy(ctx context.Context, log io.Writer) (string, error) {
	cache, err := os.UserCacheDir()
	if err != nil {
		return "", fmt.Errorf("find the cache directory: %w", err)
	}
	key, err := fingerprint()
	if err != nil {
		return "", err
	}
	return cachedProgram(filepath.Join(cache, "msgpath", "counting"), key, func(output string) error {
		if err := checkGoInstalled(); err != nil {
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

// cachedProgram returns the path of the program stored under key, and builds the program if it is missing. The program
// is renamed into place, so an interrupted or concurrent build never leaves a partial one.
func cachedProgram(cache, key string, build func(output string) error) (string, error) {
	dir := filepath.Join(cache, key)
	program := filepath.Join(dir, "msgpath"+exeSuffix)
	if _, err := os.Stat(program); err == nil {
		_ = os.Chtimes(dir, time.Time{}, time.Now()) // records the use for evict; fails if the cache is read-only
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

// evict removes all but the maxCachedCopies most recently used copies. It ignores errors, which only cost disk space.
func evict(cache string) {
	entries, _ := os.ReadDir(cache)
	lastUsed := make(map[string]time.Time)
	for _, entry := range entries {
		if info, err := entry.Info(); err == nil {
			lastUsed[entry.Name()] = info.ModTime()
		}
	}
	newestFirst := slices.SortedFunc(maps.Keys(lastUsed), func(a, b string) int {
		return lastUsed[b].Compare(lastUsed[a])
	})
	for _, key := range newestFirst[min(maxCachedCopies, len(lastUsed)):] {
		_ = os.RemoveAll(filepath.Join(cache, key))
	}
}
