// Package outcome ranks the outcomes of verdicts, and gives each kind of [Problem] its outcome.
//
// An outcome is an exit code. A higher code is not always a worse outcome, so use [Compare] to compare two.
package outcome
