// Package outcome ranks the outcomes of verdicts, and gives each kind of [Problem] its outcome.
//
// An outcome is an exit code. The codes are not in the order of their rank, so they are never
// compared as numbers.
package outcome
