package testutil

// FastCompiler is a variable for the environment of the go command. Fewer garbage collections
// save the compiler and the linker a quarter of their time.
const FastCompiler = "GOGC=400"
