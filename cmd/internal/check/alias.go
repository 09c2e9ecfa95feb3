package check

import (
	"context"
	"slices"
	"strings"

	"github.com/msgpath/msgpath/cmd/internal/trace"
	"github.com/msgpath/msgpath/internal/trace/alias"
	"github.com/msgpath/msgpath/verdict"
	"github.com/msgpath/msgpath/verdict/diff"
)

// checkAliasing runs the aliasing check if the change removes a copy or an allocation, and adds
// what it finds to the result.
func (c *check) checkAliasing(ctx context.Context, change *alias.Change) error {
	if !change.RemovesCopy() && !c.improves() {
		return nil
	}
	if !c.Settings.RunsTests() {
		c.reportAliasing(verdict.Record{}, unchecked(trace.SettingsFile+" turns tests off"))
		return nil
	}
	before, after, err := change.Examine(ctx, alias.Options{
		Root:      c.root(),
		Scratch:   c.scratch,
		TestFlags: c.head.test.flags,
		TimeLimit: c.head.test.limit,
		Progress:  c.progress,
		Logf:      c.logf,
	})
	if err != nil {
		return err
	}
	for i, use := range after.Aliasing.Uses {
		after.Aliasing.Uses[i].Accepted = c.reasonFor(use.ID)
	}
	c.reportAliasing(before, after)
	return nil
}

// skipAliasing says beside an improvement why the aliasing check cannot run.
func (c *check) skipAliasing(why string) {
	if c.outcome.Result != nil && c.improves() {
		c.reportAliasing(verdict.Record{}, unchecked(why))
	}
}

func (c *check) reportAliasing(before, after verdict.Record) {
	*c.outcome.Result = diff.WithAliasing(*c.outcome.Result, before, after)
}

func unchecked(why string) verdict.Record {
	return verdict.Record{Aliasing: &verdict.Aliasing{Unchecked: why}}
}

// improves reports whether the trace of a benchmark or of a unit test shows a saving.
func (c *check) improves() bool {
	r := c.outcome.Result
	isBetter := func(c diff.Cause) bool { return c.Better }
	return len(r.Falls) > 0 || slices.ContainsFunc(r.Causes, isBetter) || slices.ContainsFunc(c.advice, isBetter)
}

// reasonFor returns the reason with which the settings accept a finding. Without one they do not.
func (c *check) reasonFor(id string) string {
	for _, a := range c.Settings.Accept {
		if slices.Equal(strings.Fields(a.Finding), strings.Fields(id)) {
			reason := strings.TrimSpace(a.Reason)
			if reason == "" {
				c.note("%s does not accept %q, because it gives no reason", trace.SettingsFile, id)
			}
			return reason
		}
	}
	return ""
}

func (t *tree) forAliasing() alias.Tree {
	dirs := make(map[string]string)
	for path, p := range t.packages {
		if p.Dir != "" && len(p.GoFiles) > 0 {
			dirs[path] = p.Dir
		}
	}
	return alias.Tree{Dir: t.dir, Env: t.env, Packages: dirs}
}
