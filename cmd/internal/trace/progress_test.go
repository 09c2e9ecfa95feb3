package trace

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

type screen struct {
	strings.Builder
	isTerminal bool
}

func (s *screen) Show(status string) { s.WriteString(status) }
func (s *screen) IsTerminal() bool   { return s.isTerminal }

func TestProgress(t *testing.T) {
	// commands is the output of a dry run. It lists package b002, which is already compiled at the first report. The
	// command for b003 has the flags of Go 1.28.
	const commands = `mkdir -p $WORK/b002/
/bin/msgpath trace-toolexec /go/compile -o $WORK/b002/_pkg_.a -p bufio
/bin/msgpath trace-toolexec /go/compile -o $WORK/export/b003.a -linkobj $WORK/b003/_go_.o -p net
/go/buildid -w $WORK/b003/_pkg_.a
"C:\\msgpath.exe" trace-toolexec "C:\\go\\compile.exe" -o "$WORK\\b004\\_pkg_.a" -p main
/bin/msgpath trace-toolexec /go/link -o $WORK/b004/exe/a.out $WORK/b004/_pkg_.a
`
	dryRun := func(context.Context) []byte { return []byte(commands) }
	const two, three = "msgpath: compiled 2 of 4 packages", "msgpath: compiled 3 of 4 packages"
	erased := strings.Repeat(" ", len(three)) + "\r"
	for _, tt := range []struct {
		name       string
		isTerminal bool
		dryRun     func(context.Context) []byte
		seconds    int // how long the build takes
		want       string
	}{
		{"short", true, dryRun, 9, ""},
		{"log", false, dryRun, 99, two + "\n" + three + "\n"},
		{"terminal", true, dryRun, 99, two + "\r" + three + "\r" + erased},
		{"interrupted", true, dryRun, 12, two + "\r" + erased},
		{"make", true, nil, 25, "msgpath: compiled 2 packages\nmsgpath: compiled 3 packages\n"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				display := &screen{isTerminal: tt.isTerminal}
				p := progress{display: display, compiledListFile: filepath.Join(t.TempDir(), "compiled"), dryRun: tt.dryRun}
				for second, text := range map[time.Duration]string{1: "b001\nb002\n", 15: "b001\nb002\nb003\n", 45: "b001\nb002\nb003\nb004\n"} {
					defer time.AfterFunc(second*time.Second+terminalInterval/2, func() { // between two reports
						if err := os.WriteFile(p.compiledListFile, []byte(text), 0o600); err != nil {
							t.Error(err)
						}
					}).Stop()
				}
				ctx, cancel := context.WithTimeout(t.Context(), time.Duration(tt.seconds)*time.Second)
				defer cancel()
				p.report(ctx)
				if got := display.String(); got != tt.want {
					t.Errorf("got %q, want %q", got, tt.want)
				}
			})
		})
	}
}
