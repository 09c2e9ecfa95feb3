// Package evidence stands between the readers and the verdicts, and makes the verdicts fail
// closed. Readers accept whatever is well formed; this package decides whether it is enough.
//
// [Check] marks the runs of a record that are invalid. [Match] pairs a record with its
// baseline and lists each [Gap]: something the baseline has that cannot be compared. Neither
// modifies its arguments, and both take linear time.
package evidence
