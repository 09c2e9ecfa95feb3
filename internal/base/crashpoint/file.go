package crashpoint

// File is a hook that is called before an operation on a file. If it returns an error, the caller skips the operation
// and returns that error. Tests set File; see package powerloss. Only builds with the tag crashpoints call it.
var File = func(operation, file string, offset int64, data []byte) error { return nil }
