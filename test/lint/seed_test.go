package lint

import (
	"strings"
	"testing"
)

func TestOnlyTheLongTierHasRandomSeeds(t *testing.T) {
	t.Parallel()
	s := stub(t, "go", `[[ $1 == test ]] && echo "seed=${RAPID_SEED-random}"; true`)
	if out, _, err := s.run(t, "mkdir -p delivery/postgres/drivers; go version"); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	for command, want := range map[string]string{
		"make test-json":                     "seed=1",
		"RAPID_SEED=7 make test-json":        "seed=7",
		"MSGPATH_LONG_TESTS=1 .ci/test race": "seed=1",
		"MSGPATH_LONG_TESTS=1 .ci/test":      "seed=random",
		"make -s drivers LONG=":              "seed=1", // CI passes LONG= to each goal
		"RAPID_SEED=7 make -s drivers LONG=": "seed=7",
		"make -s drivers":                    "seed=random",
	} {
		out, _, err := s.run(t, command)
		if err != nil || out == "" || strings.ReplaceAll(out, want+"\n", "") != "" {
			t.Errorf("%s: error %v, want %s in each pass:\n%s", command, err, want, out)
		}
	}
}

func TestChosenSeedBypassesTheTestCache(t *testing.T) {
	t.Parallel()
	_, calls, _ := stub(t, "go", "").run(t, ".ci/test", "RAPID_SEED=7")
	for _, call := range calls {
		if !strings.Contains(call, " -count=1 ") {
			t.Errorf("the result of another seed may come from the cache: %s", call)
		}
	}
}
