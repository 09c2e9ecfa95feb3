package gate

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/msgpath/msgpath/internal/text/escape"
	"github.com/msgpath/msgpath/verdict"
)

// v1Rule is a limit of a "version: 1" budget as it was written. That format has other metric
// names, more kinds of pattern, and signed bounds on a change, so a Limit alone cannot hold it.
type v1Rule struct {
	scenario, path, node, site, metric string   // patterns; site "" is the sum over sites
	except                             []string // in a table's row "*": the sites of all its rows
	min, max                           *Number  // both are set by equal
	relative                           bool     // min and max bound the difference from the base
}

// v1Parser converts a budget and collects its errors.
type v1Parser struct {
	Budget
	errs []error
}

// parseVersioned reads a budget that has the key "version", which the current format lacks.
//
// A budget with "version: 1" is checked by the rules of that format, whereas the current format checks memory and times
// by their median. To convert a budget:
//
//	version 1                                      current
//	hard: {max: 3}                                 max: 3
//	soft: {max: 3}                                 max: 3 and warn: true
//	change: {max: 2%}, or {min: -2%} for a rate    change: 2%
//	soft-change                                    change and warn: true
//	tables                                         a lock file, or limits with site and equal
//	owner                                          part of reason
//	B/msg                                          allocated bytes/msg
//	copied-B/msg                                   copied bytes/msg
//	cpu-ns/msg                                     CPU time/msg; a time without a unit is in seconds
//	ns/op                                          time/op; a time without a unit is in seconds
//	scenario: macro_filter5                        scenario: macro and path: "*+light"
func parseVersioned(file string, text []byte) (b Budget, versioned bool, err error) {
	var head struct{ Version yaml.Node }
	var doc yaml.Node
	if yaml.Load(text, &doc) != nil || doc.Load(&head) != nil || head.Version.IsZero() {
		return b, false, nil
	}
	p := v1Parser{Budget: Budget{File: file, Settings: make(map[string]string)}}
	if head.Version.Value == "1" {
		p.document(doc.Content[0])
	} else {
		p.failf(&head.Version, "unknown budget version %q: this msgpath reads version 1 and budgets without a version; use a newer one", head.Version.Value)
	}
	return p.Budget, true, errors.Join(p.errs...)
}

func (p *v1Parser) failf(n *yaml.Node, format string, args ...any) {
	p.errs = append(p.errs, fmt.Errorf("%s:%d: %s", p.File, n.Line, escape.Line(fmt.Sprintf(format, args...))))
}

func (p *v1Parser) document(root *yaml.Node) {
	fields := p.fields(root, "version", "settings", "limits", "tables")
	for name, value := range p.fields(fields["settings"], v1TimeConditions...) {
		p.Settings[name] = p.text(value)
	}
	for _, n := range p.list(fields["limits"]) {
		p.limit(n)
	}
	for _, n := range p.list(fields["tables"]) {
		p.table(n)
	}
	if len(p.Limits) == 0 && len(p.errs) == 0 {
		p.failf(root, "the budget has no limits")
	}
}

// limit adds a Limit for each kind of bound in n.
func (p *v1Parser) limit(n *yaml.Node) {
	kinds := []string{"hard", "soft", "change", "soft-change"}
	fields, l, rule := p.entry(n, append([]string{"site", "metric"}, kinds...)...)
	rule.site, rule.metric = p.pattern(fields["site"]), p.pattern(fields["metric"])
	kinds = slices.DeleteFunc(kinds, func(kind string) bool { return fields[kind] == nil })
	if rule.metric == "" || len(kinds) == 0 {
		p.failf(n, "a limit of version 1 needs a metric and one of hard, soft, change, soft-change")
		return
	}
	for _, kind := range kinds {
		l.Warn, rule.relative = strings.HasPrefix(kind, "soft"), strings.HasSuffix(kind, "change")
		bounds := p.fields(fields[kind], "equal", "min", "max")
		if len(bounds) == 0 || len(bounds) > 1 && bounds["equal"] != nil {
			p.failf(fields[kind], "%s needs either equal, or min, max or both", kind)
		}
		equal := p.number(bounds["equal"], rule)
		rule.min, rule.max = cmp.Or(equal, p.number(bounds["min"], rule)), cmp.Or(equal, p.number(bounds["max"], rule))
		if rule.min != nil && rule.max != nil {
			if _, scale := v1Metric(rule.metric); rule.min.Percent != rule.max.Percent || v1Bound(rule.min, 1, scale) > v1Bound(rule.max, 1, scale) {
				p.failf(fields[kind], "min %s and max %s are no range", rule.min.Text, rule.max.Text)
			}
		}
		p.add(l, rule)
	}
}

// table adds a Limit for each cell of n.
func (p *v1Parser) table(n *yaml.Node) {
	fields, l, rule := p.entry(n, "metrics", "sites")
	metrics, rows := p.list(fields["metrics"]), p.fields(fields["sites"])
	if len(metrics) == 0 || len(rows) == 0 {
		p.failf(n, "a table needs metrics and sites")
		return
	}
	sites := slices.Sorted(maps.Keys(rows))
	for _, site := range sites {
		cells := p.list(rows[site])
		if len(cells) != len(metrics) {
			p.failf(rows[site], "site %s needs %d numbers, one for each metric", site, len(metrics))
			continue
		}
		l.Name, l.Line, rule.site, rule.except = "", rows[site].Line, site, nil
		if site == "*" {
			rule.except = sites
		}
		for i, cell := range cells {
			rule.metric = p.pattern(metrics[i])
			rule.min = p.number(cell, rule)
			rule.max = rule.min
			p.add(l, rule)
		}
	}
}

// entry reads the fields that limits and tables share.
func (p *v1Parser) entry(n *yaml.Node, more ...string) (map[string]*yaml.Node, Limit, v1Rule) {
	fields := p.fields(n, append([]string{"name", "scenario", "path", "node", "reason", "owner"}, more...)...)
	l := Limit{Line: n.Line, Name: p.text(fields["name"]), Reason: p.text(fields["reason"])}
	if owner := p.text(fields["owner"]); owner != "" {
		l.Reason = strings.TrimSpace(l.Reason + " (owner: " + owner + ")")
	}
	return fields, l, v1Rule{
		scenario: cmp.Or(p.pattern(fields["scenario"]), "*"),
		path:     cmp.Or(p.pattern(fields["path"]), "*"),
		node:     cmp.Or(p.pattern(fields["node"]), verdict.RoleAll),
	}
}

// add appends a limit. Judge reads its rule; the exported fields are for Ratchet and callers.
func (p *v1Parser) add(l Limit, rule v1Rule) {
	metric, _ := v1Metric(rule.metric)
	l.v1, l.Name = &rule, cmp.Or(l.Name, rule.String())
	l.Scenario, l.Path, l.Node, l.Site, l.Metric = Names{rule.scenario}, Names{rule.path}, Names{rule.node}, strings.Fields(rule.site), Names{metric}
	switch {
	case rule.relative:
		l.Change = cmp.Or(rule.max, rule.min)
	case rule.min == rule.max:
		l.Equal = rule.min
	default:
		l.Min, l.Max = rule.min, rule.max
	}
	p.Limits = append(p.Limits, l)
}

// fields returns the values of a mapping by key. Without known keys, it allows any. Like the
// methods below, it takes nil for a node that is absent.
func (p *v1Parser) fields(n *yaml.Node, known ...string) map[string]*yaml.Node {
	if n == nil {
		return nil
	}
	if n.Kind != yaml.MappingNode {
		p.failf(n, "want a mapping")
		return nil
	}
	values := make(map[string]*yaml.Node)
	for pair := range slices.Chunk(n.Content, 2) {
		switch key := p.text(pair[0]); {
		case known != nil && !slices.Contains(known, key):
			p.failf(pair[0], "unknown field %q; version 1 has %s", key, strings.Join(known, ", "))
		case values[key] != nil:
			p.failf(pair[0], "%q is given twice", key)
		default:
			values[key] = pair[1]
		}
	}
	return values
}

func (p *v1Parser) list(n *yaml.Node) []*yaml.Node {
	if n == nil {
		return nil
	}
	if n.Kind != yaml.SequenceNode || len(n.Content) == 0 {
		p.failf(n, "want a list that is not empty")
		return nil
	}
	return n.Content
}

func (p *v1Parser) text(n *yaml.Node) string {
	if n == nil {
		return ""
	}
	text := strings.Join(strings.Fields(n.Value), " ")
	if n.Kind != yaml.ScalarNode || text == "" {
		p.failf(n, "want a text")
	}
	return text
}

func (p *v1Parser) pattern(n *yaml.Node) string {
	pattern := p.text(n)
	if _, err := v1Glob(pattern, ""); err != nil {
		p.failf(n, "%q: %v", pattern, err)
	}
	return pattern
}

func (p *v1Parser) number(n *yaml.Node, rule v1Rule) *Number {
	if n == nil {
		return nil
	}
	var q Number
	switch err := q.UnmarshalYAML(n); {
	case err != nil:
		p.failf(n, "%v", err)
	case q.Percent && !rule.relative:
		p.failf(n, "%s: only change and soft-change take %%", q.Text)
	case q.Percent || q.unit == "":
	case units[q.unit].bytes && !v1InBytes.MatchString(rule.metric), !units[q.unit].bytes && !v1InNanos.MatchString(rule.metric):
		p.failf(n, "the unit of %s does not suit %s", q.Text, rule.metric)
	}
	return &q
}
