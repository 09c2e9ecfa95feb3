package provezero

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/msgpath/msgpath/internal/base/lists"
	"github.com/msgpath/msgpath/internal/base/sitelist"
)

// uniqueSiteSuffix is appended to the name of a counters.Site, so that no other text in a program matches the name.
const uniqueSiteSuffix = "-msgpath-marked-site"

// probeBinaries checks that the production binary of p.Node has no symbols of package counters and no site names. To
// show that the search works, it also checks that the binary built with countingTag has both.
func (p *proof) probeBinaries(ctx context.Context) error {
	production, err := p.buildNode(ctx, build{}, "")
	if err != nil {
		return err
	}
	symbols := CountersSymbols(production.symbols, p.countersPath)
	sites := production.findSiteNames(p.searchedSites, "")

	// A match may be a coincidence: a log message may contain a site's name, and a short name may occur in any data. So
	// build again with a suffix on each site's name, and search for the longer names. The counting binary below is then
	// built with the suffix too. Finding the longer names there shows that the renaming took effect.
	suffix := ""
	if len(sites) > 0 {
		suffix = uniqueSiteSuffix
		renamed, err := p.buildNode(ctx, build{}, suffix)
		if err != nil {
			return err
		}
		sites = renamed.findSiteNames(sites, suffix)
	}
	p.addRow("production: counters symbols", "host", formatNOfM(symbols, production.symbols), len(symbols) == 0, symbols)
	p.addRow("production: names of sites", "host", formatNOfM(sites, p.searchedSites), len(sites) == 0, sites)

	counting, err := p.buildNode(ctx, build{tags: countingTag}, suffix)
	if err != nil {
		return err
	}
	symbols = CountersSymbols(counting.symbols, p.countersPath)
	sites = counting.findSiteNames(p.searchedSites, suffix)
	missing := lists.Except(p.linkedSites, sites)
	p.addRow("counting: counters symbols", "host", formatNOfM(symbols, counting.symbols), len(symbols) > 0, nil)
	p.addRow("counting: names of sites", "host", formatNOfM(sites, p.searchedSites), len(missing) == 0, missing)
	return nil
}

func formatNOfM(some, all []string) string { return fmt.Sprintf("%d of %d", len(some), len(all)) }

// buildNode builds p.Node with suffix appended to the name of each site, and reads the binary.
func (p *proof) buildNode(ctx context.Context, b build, suffix string) (_ *executable, err error) {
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
	overlay := make(map[string][]byte)
	for _, site := range slices.Backward(sites) {
		file := site.NameEnd.Filename
		if overlay[file] == nil {
			if overlay[file], err = os.ReadFile(file); err != nil {
				return nil, fmt.Errorf("provezero: read source: %w", err)
			}
		}
		overlay[file] = slices.Insert(overlay[file], site.NameEnd.Offset, []byte(suffix)...)
	}
	return overlay, nil
}
