package gotest

import (
	"os"
	"os/exec"
	"strings"
	"testing"

	"golang.org/x/tools/txtar"

	"github.com/msgpath/msgpath/internal/testutil"
)

// Parse must understand the real output of the installed go command. Each case links a test binary, so
// most run only with MSGPATH_SLOW_TESTS.
func TestGoTool(t *testing.T) {
	archive, err := txtar.ParseFile("testdata/module.txtar")
	if err != nil {
		t.Fatal(err)
	}
	files, err := txtar.FS(archive)
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	if err := os.CopyFS(dir, files); err != nil {
		t.Fatal(err)
	}
	const both = "a.Note-2=3 a.Batch/size-8-2=2"
	for i, tt := range []struct{ mode, args, want, invalid string }{
		{"logs", "./a", both, ""},
		{"logs", "./a ./b ./none", both + " b.Note-2=5", ""},
		{"logs", "-count=2 -benchmem ./a", "a.Note-2=3 " + both + " a.Batch/size-8-2=2", ""},
		{"skip", "./a", "a.Note-2=3", reasonAborted},
		{"fatal", "./a", "", "BenchmarkBatch/size-8"},
		{"panic", "./a", "", "panicked"},
		{"exit", "./a", "", reasonBinaryFailed},
		{"kill", "./a", "", "killed"},
		{"leak", "./a", "", reasonBinaryFailed},
		{"test", "./a", "", "failed"},
		{"timeout", "-timeout=1ms ./a", "", "timed out"},
		{"", "./broken", "", "the build failed"},
		{"", "./absent", "", "the setup failed"},
	} {
		if i > 0 && !testutil.SlowEnabled() {
			break
		}
		for _, form := range []string{"", "-v", "-json"} {
			t.Run(tt.mode+form+" "+tt.args, func(t *testing.T) {
				cmd := exec.CommandContext(t.Context(), "go", strings.Fields("test -vet=off -bench=. -benchtime=2x -cpu=2 "+form+" "+tt.args)...)
				cmd.Dir, cmd.Env = dir, append(os.Environ(), "GOWORK=off", "GOFLAGS=", "MODE="+tt.mode)
				text, err := cmd.CombinedOutput()
				if (err != nil) != (tt.want == "") {
					t.Fatalf("go test: %v\n%s", err, text)
				}
				for _, decorated := range decorate(string(text)) {
					out := expect(t, decorated, tt.want, tt.invalid)
					if out.Config["cpu"] == "93%" || len(out.Config) > 3 {
						t.Fatalf("logs became configuration: %v", out.Config)
					}
				}
			})
		}
	}
}
