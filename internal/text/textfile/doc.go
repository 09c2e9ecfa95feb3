// Package textfile reads the text files that users pass to commands: from a file, a pipe or
// standard input, up to [MaxSize], in UTF-8 or in the UTF-16 that PowerShell writes. It also
// replaces files atomically.
package textfile
