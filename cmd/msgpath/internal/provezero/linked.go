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

// siteMark is a suffix that makes the name of a site unlike anything else in a program.
const siteMark = "-msgpath-marked-site"

// probeBinaries looks for counters in the linked production node. As a control, they
// must be in the counting node.
func (p *proof) probeBinaries(ctx context.Context) error {
	production, err := p.link(ctx, build{}, "")
	if err != nil {
		return err
	}
	symbols, sites := production.countersSymbols(p.counters), production.siteNames(p.sites, "")

	// A name may also be in a log message, and a short one in any bytes. Only the site's own literal follows
	// a renaming. The control is renamed too, and so shows that the go command applies the overlay.
	suffix := ""
	if len(sites) > 0 {
		suffix = siteMark
		renamed, err := p.link(ctx, build{}, suffix)
		if err != nil {
			return err
		}
		sites = renamed.siteNames(sites, suffix)
	}
	p.add("production: counters symbols", "host", share(symbols, production.symbols), len(symbols) == 0, symbols)
	p.add("production: names of sites", "host", share(sites, p.sites), len(sites) == 0, sites)

	counting, err := p.link(ctx, build{tags: tag}, suffix)
	if err != nil {
		return err
	}
	symbols, sites = counting.countersSymbols(p.counters), counting.siteNames(p.sites, suffix)
	missing := lists.Except(p.linked, sites)
	p.add("counting: counters symbols", "host", share(symbols, counting.symbols), len(symbols) > 0, nil)
	p.add("counting: names of sites", "host", share(sites, p.sites), len(missing) == 0, missing)
	return nil
}

func share(some, all []string) string { return fmt.Sprintf("%d of %d", len(some), len(all)) }

// link builds the node with a suffix behind the name of each site.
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

// renameSites returns the files that declare sites, with a suffix behind each name.
func (p *proof) renameSites(ctx context.Context, b build, suffix string) (map[string][]byte, error) {
	files, err := p.sourceFiles(ctx, b, p.Node)
	if err != nil {
		return nil, err
	}
	sites, err := sitelist.Declared(files, p.counters)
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
