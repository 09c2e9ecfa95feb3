// Package textfile reads the text files that users pass to commands: from a file, a pipe or
// standard input, up to [MaxSize], in the encodings that shells and spreadsheets write. It also
// replaces files atomically.
package textfile
