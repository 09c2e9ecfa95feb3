package bench_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/msgpath/msgpath/counters"
)

// What Example prints depends on the build tag, so an "Output:" comment cannot check it.
func TestExampleOutput(t *testing.T) {
	want := "micro baseline decodes/msg: n/a\nmicro zerocopy decodes/msg: n/a\n"
	if counters.Enabled {
		want = "micro baseline decodes/msg: 2\nmicro zerocopy decodes/msg: 1\n"
	}

	file, err := os.Create(filepath.Join(t.TempDir(), "stdout"))
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	stdout := os.Stdout
	os.Stdout = file
	defer func() { os.Stdout = stdout }()

	Example()

	got, err := os.ReadFile(file.Name())
	if err != nil {
		t.Fatal(err)
	}
	if string(got) != want {
		t.Errorf("Example printed %q, want %q", got, want)
	}
}
