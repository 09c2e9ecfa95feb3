package commits

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/msgpath/msgpath/internal/command"
)

// MergeBase returns the commit at which HEAD left the default branch, and that branch's name.
//
// Any of the branch's local and remote copies may be out of date, so the latest commit that HEAD
// shares with one of them counts. On the branch itself, the commits that are not pushed are the change.
func MergeBase(ctx context.Context, dir string) (hash, branch string, err error) {
	listing, err := command.Text(ctx, dir, nil, "git", "for-each-ref", "--format=%(refname)\t%(symref)\t%(HEAD).", "refs/heads", "refs/remotes")
	if err != nil {
		return "", "", err
	}
	copies, declared := make(map[string][]string), make(map[string]string) // refs by branch, default branches by remote
	current := ""
	for line := range strings.Lines(listing) {
		fields := strings.Split(line, "\t")
		name, local := strings.CutPrefix(fields[0], "refs/heads/")
		remote := ""
		if !local {
			remote, name, _ = strings.Cut(strings.TrimPrefix(name, "refs/remotes/"), "/")
		}
		switch {
		case name == "HEAD":
			declared[remote] = strings.TrimPrefix(fields[1], "refs/remotes/"+remote+"/")
		case fields[2][0] == '*':
			current = name
		default:
			copies[name] = append(copies[name], fields[0])
		}
	}
	candidates := []string{declared["upstream"], declared["origin"], "main", "master", "trunk"}
	if len(copies) == 0 { // the only branch
		candidates = append(candidates, current)
	}
	i := slices.IndexFunc(candidates, func(name string) bool { return name != "" && (name == current || copies[name] != nil) })
	if i < 0 {
		return "", "", errors.New("the repository has no default branch, such as origin/HEAD, main or master")
	}
	branch = candidates[i]
	if copies[branch] == nil {
		copies[branch] = []string{"HEAD"}
	}
	hash, err = command.Text(ctx, dir, nil, append([]string{"git", "merge-base", "HEAD"}, copies[branch]...)...)
	if failed, ok := errors.AsType[*command.Error](err); ok && failed.Stderr == "" {
		err = fmt.Errorf("HEAD and %s have no commit in common", branch)
	}
	return hash, branch, err
}

// Unshallow returns the command that fetches the history and the branches that the repository at
// dir lacks, or "" if it is no shallow clone.
func Unshallow(ctx context.Context, dir string) string {
	if shallow, _ := command.Text(ctx, dir, nil, "git", "rev-parse", "--is-shallow-repository"); shallow != "true" {
		return ""
	}
	remotes, _ := command.Text(ctx, dir, nil, "git", "remote") // origin is the best guess without them
	remote := "origin"
	if all := strings.Fields(remotes); len(all) > 0 && !slices.Contains(all, remote) {
		remote = all[0]
	}
	return fmt.Sprintf("git fetch --unshallow %s '+refs/heads/*:refs/remotes/%[1]s/*' && git remote set-head %[1]s --auto", remote)
}
