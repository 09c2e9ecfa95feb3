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

// maxCachedCopies is how many builds of [CountingCopy] the cache keeps. Each takes tens of megabytes, and each upgrade
// of msgpath adds one.
const maxCachedCopies = 4

// CountingCopy returns the path of a copy of the running msgpath that is built with counters enabled. The first
// call builds the copy in the user's cache directory, and reports that to log.
func CountingCopy(ctx context.Context, log io.Writer) (string, error) {
	cache, err := os.UserCacheDir()
	if err != nil {
		return "", fmt.Errorf("find the cache directory: %w", err)
	}
	key, err := executableHash()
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

// executableHash returns a hash of the running binary. It is the cache key, since not every build has a version.
func executableHash() (string, error) {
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
func cachedProgram(cacheDir, key string, build func(output string) error) (string, error) {
	dir := filepath.Join(cacheDir, key)
	program := filepath.Join(dir, "msgpath"+exeSuffix)
	if _, err := os.Stat(program); err == nil {
		_ = os.Chtimes(dir, time.Time{}, time.Now()) // marks dir as used, for evict; fails in a read-only cache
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
	evict(cacheDir)
	return program, nil
}

// evict removes all but the maxCachedCopies most recently used copies. It ignores errors, which only cost disk space.
func evict(cacheDir string) {
	entries, _ := os.ReadDir(cacheDir)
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
		_ = os.RemoveAll(filepath.Join(cacheDir, key))
	}
}
