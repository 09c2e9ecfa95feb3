package instrument

import (
	"encoding/base64"
	"fmt"
	"hash/fnv"
	"os"
	"path/filepath"
	"regexp"
	"strings"
)

// localModule is a line of vendor/modules.txt about a module that is replaced by a directory.
var localModule = regexp.MustCompile(`(?m)^# (\S+) (?:\S+ )?=> (?:\.{0,2}[/\\]|\.{1,2}\r?$|[A-Za-z]:)`)

// isOwn reports whether a file outside of the standard library is in the main module, a module of
// the workspace, or one that is replaced by a local directory.
func isOwn(file, pkg string) bool {
	file, _ = filepath.Abs(file)
	file = filepath.ToSlash(file)
	vendor, _, vendored := strings.Cut(file, "/vendor/"+pkg+"/")
	if !vendored {
		return !cachedModule.MatchString(file)
	}
	modules, _ := os.ReadFile(vendor + "/vendor/modules.txt") // without it, nothing is replaced
	for _, m := range localModule.FindAllSubmatch(modules, -1) {
		if strings.HasPrefix(pkg+"/", string(m[1])+"/") {
			return true
		}
	}
	return false
}

var cachedModule = regexp.MustCompile(`@v\d+\.\d+\.\d+[^/]*/`)

// maxFileText is the size above which a file, which is then generated data, is not carried along.
const maxFileText = 1 << 20

// noteFiles hands the recorder the text of each file, and notes a fingerprint of each line. With
// these, a comparison can tell new lines from old ones without either source at hand.
func (r *rewriting) noteFiles() {
	for _, s := range r.files {
		name, text := s.Position(s.Syntax.Package).Filename, s.Text
		if strings.HasPrefix(filepath.Base(name), "_") { // the go command's
			continue
		}
		if name != s.Name { // cgo and -cover hand the compiler altered copies
			var err error
			if text, err = r.overlay.read(name); err != nil || filepath.Ext(name) != ".go" {
				continue
			}
		}
		if len(text) > maxFileText {
			text = nil
		}
		name, _ = filepath.Abs(name)
		// The line directive makes the compiler name the file as it does in call stacks, -trimpath included.
		r.directives = append(r.directives, fmt.Sprintf("//line %s:1\nvar _ = msgpath_noteFile(msgpath_OwnFile(%q), %q)\n", name, text, r.pkg+"\t"+fingerprints(string(text))))
	}
}

// fingerprints returns four characters for each line. They ignore spaces, which gofmt changes
// when the lines around are edited.
func fingerprints(text string) string {
	var all []byte
	for line := range strings.Lines(text) {
		sum := fnv.New32a()
		sum.Write([]byte(strings.Join(strings.Fields(line), "")))
		v := sum.Sum32()
		v ^= v >> 24
		all = append(all, byte(v), byte(v>>8), byte(v>>16))
	}
	return base64.StdEncoding.EncodeToString(all)
}
