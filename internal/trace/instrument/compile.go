package instrument

import (
	"bytes"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
)

// compile runs the compiler on altered copies of a package's files.
func (c *invocation) compile() error {
	if file, err := os.OpenFile(c.Progress, os.O_APPEND|os.O_WRONLY, 0); err == nil {
		_, _ = file.WriteString(".") // only progress
		_ = file.Close()
	}
	u, err := c.readUnit()
	if err != nil {
		return err
	}
	r := u.parse()
	if r == nil {
		return c.run(c.args)
	}
	var files map[string][]byte
	switch c.pkg {
	case "runtime":
		at := slices.IndexFunc(r.files, func(s *source) bool { return filepath.Base(s.name) == "stubs.go" })
		files, err = r.runtimeFiles(at >= 0 && c.memmove(filepath.Dir(r.files[at].name)) != nil)
	case "os":
		files = osFiles(os.Getenv("GOOS"))
	default:
		return c.compileEvents(r)
	}
	if err == nil {
		err = c.compileWith(files)
	}
	if err != nil {
		return fmt.Errorf("package %s of this release of Go cannot be traced; %s to %s are supported:\n%v", c.pkg, Oldest, newest, err)
	}
	return nil
}

// readUnit reads the files, which come last. An import path may end in .go too, as github.com/nats-io/nats.go.
func (c *invocation) readUnit() (u unit, err error) {
	u = unit{pkg: c.pkg, linked: c.flag("-p"), own: !slices.Contains(c.args, "-std"), texts: make(map[string][]byte)}
	for _, arg := range slices.Backward(c.args) {
		if !strings.HasSuffix(arg, ".go") {
			break
		}
		text, err := os.ReadFile(arg)
		if err != nil {
			return u, err
		}
		u.texts[arg] = bytes.TrimPrefix(text, []byte("\ufeff")) // allowed only at the very start
		path, _ := filepath.Abs(arg)
		u.own = u.own && !strings.Contains(path, "@v") && !strings.Contains(filepath.ToSlash(path), "/vendor/")
	}
	return u, nil
}

// compileEvents instruments and compiles a package. An event's expression may not fit the
// version of a library: the package is then compiled without that event, and the trace says so.
func (c *invocation) compileEvents(r *rewriting) error {
	events, _ := parseEvents(c.Events) // validated
	per, _ := parsePer(c.Per)
	if err := r.instrument(events, nil, per); err != nil {
		return err
	}
	files := r.changed()
	if len(files) == 0 {
		return c.run(c.args)
	}
	if c.compileWith(files) == nil {
		return nil
	}
	if err := c.run(c.args); err != nil {
		return err // the package's own fault
	}
	without := func(broken []event) error {
		again := r.parse()
		if err := again.instrument(events, broken, per); err != nil {
			return err
		}
		return c.compileWith(again.changed())
	}
	broken := r.found
	for _, e := range r.found {
		rest := slices.DeleteFunc(slices.Clone(broken), func(other event) bool { return other == e })
		if err := without(rest); err == nil {
			broken = rest
		} else if e.user {
			return fmt.Errorf("--event %s does not compile:\n%v", e, err)
		}
	}
	if err := without(broken); err != nil {
		return fmt.Errorf("package %s cannot be traced:\n%v", c.pkg, err)
	}
	return nil
}

// compileWith runs the compiler with some files replaced or added. Its error has the compiler's output.
func (c *invocation) compileWith(files map[string][]byte) error {
	args := slices.Clone(c.args)
	for i, name := range slices.Sorted(maps.Keys(files)) {
		copied, text := filepath.Join(c.dir, fmt.Sprintf("%d_%s", i, filepath.Base(name))), files[name]
		if at := slices.Index(args, name); at >= 0 {
			args[at] = copied
		} else { // seems to stand beside the package's files, so that -trimpath covers it
			args, name = append(args, copied), filepath.Join(filepath.Dir(c.args[len(c.args)-1]), name)
		}
		original, err := filepath.Abs(name)
		if err != nil {
			return err
		}
		if err := os.WriteFile(copied, append([]byte("//line "+original+":1\n"), text...), 0o600); err != nil {
			return err
		}
	}
	out, err := exec.Command(c.tool, args...).CombinedOutput()
	if err != nil {
		return fmt.Errorf("%s(%v)", out, err) // not wrapped: Tool prints nothing for an exit code
	}
	_, err = os.Stdout.Write(out)
	return err
}
