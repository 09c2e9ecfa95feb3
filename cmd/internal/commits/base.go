package commits

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/msgpath/msgpath/internal/process/command"
)

// A branch is a local branch, or a remote's copy of one.
type branch struct {
	ref, name     string
	remote        string // "" if it is local
	trackedRemote string // the remote that a local branch tracks, or ""
	defaultBranch string // for a remote's HEAD, the name of the branch that it points to
	isCurrent     bool
}

func listBranches(ctx context.Context, dir string) (all []branch, err error) {
	const fields = "--format=%(refname)\t%(symref)\t%(upstream:remotename)\t%(HEAD)."
	listing, err := command.Text(ctx, dir, nil, "git", "for-each-ref", fields, "refs/heads", "refs/remotes")
	for line := range strings.Lines(listing) {
		values := strings.Split(line, "\t")
		b := branch{ref: values[0], trackedRemote: values[2], isCurrent: values[3][0] == '*'}
		name, isLocal := strings.CutPrefix(b.ref, "refs/heads/")
		if !isLocal {
			b.remote, name, _ = strings.Cut(strings.TrimPrefix(name, "refs/remotes/"), "/")
		}
		b.name = name
		b.defaultBranch = strings.TrimPrefix(values[1], "refs/remotes/"+b.remote+"/")
		all = append(all, b)
	}
	return all, err
}

// mainRemote returns the remote that changes are merged into: upstream, origin, or the only one.
// A branch of the same name on another remote, such as the main of a contributor's fork, is unrelated.
func mainRemote(branches []branch) string {
	var remotes []string
	for _, b := range branches {
		if b.remote != "" && !slices.Contains(remotes, b.remote) {
			remotes = append(remotes, b.remote)
		}
	}
	switch {
	case slices.Contains(remotes, "upstream"):
		return "upstream"
	case len(remotes) == 1:
		return remotes[0]
	}
	return "origin"
}

// MergeBase returns the commit at which HEAD branched off the default branch, and that branch's name.
// The default branch is the HEAD of the [mainRemote], or else main, master or trunk.
//
// The local branch and its copy on the [mainRemote] may each be out of date, so the result is the latest commit that
// HEAD shares with either. If the default branch itself is checked out, only the remote's copy is used, so that
// unpushed commits count as part of the user's change.
func (w *WorkingTree) MergeBase(ctx context.Context) (hash, name string, err error) {
	branches, err := listBranches(ctx, w.Top)
	if err != nil {
		return "", "", err
	}
	remote := mainRemote(branches)
	refsByName := make(map[string][]string)
	var remoteDefault, current string
	for _, b := range branches {
		tracksOtherRemote := b.trackedRemote != "" && b.trackedRemote != "." && b.trackedRemote != remote
		switch {
		case b.isCurrent:
			current = b.name
		case b.remote == remote && b.name == "HEAD":
			remoteDefault = b.defaultBranch
		case b.remote == remote, b.remote == "" && !tracksOtherRemote:
			refsByName[b.name] = append(refsByName[b.name], b.ref)
		}
	}
	candidates := []string{remoteDefault, "main", "master", "trunk"}
	// If there is no other branch, treat the current one as the default, but only if there are uncommitted changes.
	// Without any, this may be a CI checkout that has only the branch of a pull request.
	if len(refsByName) == 0 && len(w.edited)+len(w.untracked) > 0 {
		candidates = append(candidates, current)
	}
	i := slices.IndexFunc(candidates, func(name string) bool {
		return name != "" && (name == current || refsByName[name] != nil)
	})
	if i < 0 {
		return "", "", fmt.Errorf("the repository has no default branch, such as %s/HEAD, main or master", remote)
	}
	name = candidates[i]
	if refsByName[name] == nil {
		refsByName[name] = []string{"HEAD"}
	}
	refs := refsByName[name]
	if name == current && refs[0] != "HEAD" { // report origin/main rather than main, which is HEAD itself
		name = remote + "/" + name
	}
	hash, err = command.Text(ctx, w.Top, nil, append([]string{"git", "merge-base", "HEAD"}, refs...)...)
	if gitErr, ok := errors.AsType[*command.Error](err); ok && gitErr.Stderr == "" {
		err = fmt.Errorf("HEAD and %s have no commit in common", name)
	}
	return hash, name, err
}

// Unshallow returns a shell command with which the user can fetch the history and the branches that a shallow clone
// lacks. It returns "" if the repository is not shallow.
func (w *WorkingTree) Unshallow(ctx context.Context) string {
	if shallow, _ := command.Text(ctx, w.Top, nil, "git", "rev-parse", "--is-shallow-repository"); shallow != "true" {
		return ""
	}
	remotes, _ := command.Text(ctx, w.Top, nil, "git", "remote") // if this fails, origin is the best guess
	remote := "origin"
	if all := strings.Fields(remotes); len(all) > 0 && !slices.Contains(all, remote) {
		remote = all[0]
	}
	return fmt.Sprintf("git fetch --unshallow %s '+refs/heads/*:refs/remotes/%[1]s/*' && git remote set-head %[1]s --auto", remote)
}
