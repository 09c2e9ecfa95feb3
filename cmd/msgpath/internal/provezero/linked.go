package provezero

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/msgpath/msgpath/internal/lists"
	"github.com/msgpath/msgpath/internal/sitelist"
)

// siteSuffix is appended to the name of a site to make it unlike any other text in a program.
const siteSuffix = "-msgpath-marked-site"

// probeBinaries searches the node's production binary for symbols of package counters and for names of sites. As a
// control, it must find both in the counting binary.
func (p *proof) probeBinaries(ctx context.Context) error {
	production, err := p.link(ctx, build{}, "")
	if err != nil {
		return err
	}
	symbols := production.countersSymbols(p.countersPath)
	sites := production.siteNames(p.searchedSites, "")

	// A site's name may also occur in a log message, and a short name in any bytes. So link again with renamed sites,
	// which changes only the sites' own literals. The counting binary then has renamed sites too, which shows that
	// the go command applies the overlay.
	suffix := ""
	if len(sites) > 0 {
		suffix = siteSuffix
		renamed, err := p.link(ctx, build{}, suffix)
		if err != nil {
			return err
		}
		sites = renamed.siteNames(sites, suffix)
	}
	p.addRow("production: counters symbols", "host", formatShare(symbols, production.symbols), len(symbols) == 0, symbols)
	p.addRow("production: names of sites", "host", formatShare(sites, p.searchedSites), len(sites) == 0, sites)

	counting, err := p.link(ctx, build{tags: countingTag}, suffix)
	if err != nil {
		return err
	}
	symbols = counting.countersSymbols(p.countersPath)
	sites = counting.siteNames(p.searchedSites, suffix)
	missing := lists.Except(p.linkedSites, sites)
	p.addRow("counting: counters symbols", "host", formatShare(symbols, counting.symbols), len(symbols) > 0, nil)
	p.addRow("counting: names of sites", "host", formatShare(sites, p.searchedSites), len(missing) == 0, missing)
	return nil
}

func formatShare(some, all []string) string { return fmt.Sprintf("%d of %d", len(some), len(all)) }

// link builds the node with suffix appended to the name of each site, and reads the binary.
func (p *proof) link(ctx context.Context, b build, suffix string) (_ *executable, err error) {
	if suffix != "" {
		if b.overlay, err = p.renameSites(ctx, b, suffix); err != nil {
			return nil, err
		}
	}
	path := filepath.Join(p.tool.tmp, "node")
	if _, err := p.tool.compile(ctx, b, []string{"build", "-o", path, "-ldflags=" + p.LDFlags}, p.Node); err != nil {
		return nil, err
	}
	return openExecutable(path)
}

// renameSites returns an overlay of the files that declare sites, with suffix appended to each site's name.
func (p *proof) renameSites(ctx context.Context, b build, suffix string) (map[string][]byte, error) {
	files, err := p.sourceFiles(ctx, b, p.Node)
	if err != nil {
		return nil, err
	}
	sites, err := sitelist.Declared(files, p.countersPath)
	if err != nil {
		return nil, err
	}
	slices.SortFunc(sites, func(a, b sitelist.Site) int { return a.NameEnd.Offset - b.NameEnd.Offset })
	texts := make(map[string][]byte)
	for _, site := range slices.Backward(sites) {
		file := site.NameEnd.Filename
		if texts[file] == nil {
			if texts[file], err = os.ReadFile(file); err != nil {
				return nil, fmt.Errorf("provezero: read source: %w", err)
			}
		}
		texts[file] = slices.Insert(texts[file], site.NameEnd.Offset, []byte(suffix)...)
	}
	return texts, nil
}
