package diff

import (
	"testing"

	"github.com/msgpath/msgpath/verdict"
)

// make counts has fewer messages and runs than make bench-msgpath, and times the series that the latter only counts.
func TestAnotherExperimentMayHaveOtherRunsAndSamples(t *testing.T) {
	const (
		header = "scenario,msgs,payload_profile,wall_ms,msg_per_s,ns_per_msg_p50,ns_per_msg_p99,decodes_per_msg," +
			"hashes_per_msg,hashed_MB,decoded_MB,occupied_mem_delta_MB,gc_collections\n"
		run1    = "micro_run1,1000,1kB,10,100000,9000,9900,2,2,2.00,2.00,1,1\n"
		run2    = "micro_run2,1000,1kB,10,100000,9000,9900,2,2,2.00,2.00,1,1\n"
		untimed = "micro_run1,1000,1kB,n/a,n/a,n/a,n/a,2,2,2.00,2.00,n/a,n/a\n"
		short   = "micro_run1,100,1kB,1,100000,9000,9900,2,2,0.20,0.20,1,1\n"
		more    = "micro_run1,100,1kB,1,100000,9000,9900,3,2,0.20,0.30,1,1\n"
	)
	for name, tt := range map[string]struct {
		before, after string
		want          int
	}{
		"fewer runs of a shorter experiment": {run1 + run2, short, verdict.ExitOK},
		"no times in a longer one":           {short, untimed, verdict.ExitOK},
		"a rise in a shorter one":            {run1 + run2, more, verdict.ExitFailed},
		"a lost run":                         {run1 + run2, run1, verdict.ExitFailed},
		"lost times":                         {run1, untimed, verdict.ExitFailed},
	} {
		before, err := verdict.Read([]byte(header + tt.before))
		if err != nil {
			t.Fatal(err)
		}
		after, err := verdict.Read([]byte(header + tt.after))
		if err != nil {
			t.Fatal(err)
		}
		if result := Compare(before, after, Options{}); result.Exit != tt.want {
			t.Errorf("%s: exit code %d, want %d: %+v", name, result.Exit, tt.want, result.Problems)
		}
	}
}
