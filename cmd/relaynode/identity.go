package main

import (
	"bytes"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"runtime"
	"strings"

	"github.com/libp2p/go-libp2p/core/crypto"

	"github.com/msgpath/msgpath/internal/text/textfile"
)

// maxIdentityBytes limits the size of an identity file. The largest key, RSA of 8192 bits, takes less than 5,000 bytes.
const maxIdentityBytes = 16 << 10

// loadOrCreateIdentity returns the private key in the file called name. If the file is missing, it creates the file
// with a new key of keyType. It never changes an existing file.
func loadOrCreateIdentity(name string, keyType int, logger *slog.Logger) (crypto.PrivKey, error) {
	key, mode, err := loadIdentity(name)
	if errors.Is(err, fs.ErrNotExist) {
		key, err = createIdentity(name, keyType)
		if err == nil {
			logger.Info("identity created", "file", name)
			return key, nil
		}
		if errors.Is(err, fs.ErrExist) { // another process created the file first
			key, mode, err = loadIdentity(name)
		}
	}
	if err == nil && isOpenToOthers(mode, runtime.GOOS) {
		logger.Warn("identity file is open to others: want mode 0600", "file", name, "mode", mode.String())
	}
	return key, err
}

// isOpenToOthers reports whether a file's mode gives other users access. It is false on Windows, which uses access
// control lists instead of modes, and where Go reports 0666 for every writable file.
func isOpenToOthers(mode fs.FileMode, goos string) bool {
	return goos != "windows" && mode&0o077 != 0
}

// loadIdentity returns the key in the file called name, and the file's
// permissions.
func loadIdentity(name string) (crypto.PrivKey, fs.FileMode, error) {
	data, mode, err := readIdentityFile(name)
	// The user may have given the key itself in place of a file name. That error must not wrap fs.ErrNotExist, or
	// loadOrCreateIdentity would create a file named after the key, with a different key in it.
	if errors.Is(err, fs.ErrNotExist) && decodeHexKey(name) != nil {
		return nil, 0, errors.New("this is a key and not a file name: write it into a file, and name that")
	} else if err != nil {
		return nil, 0, fmt.Errorf("read identity file %q: %w", name, err)
	}
	key, err := parseKey(data)
	if err != nil {
		return nil, 0, fmt.Errorf("read identity file %q: not a libp2p private key, nor a secp256k1 key in 64 hexadecimal digits: %w", name, err)
	}
	return key, mode.Perm(), nil
}

// parseKey parses a private key in libp2p's protobuf format, or in 64 hexadecimal digits as for nwaku's --nodekey.
func parseKey(data []byte) (crypto.PrivKey, error) {
	text, _ := textfile.Decode(data) // the error is ignored, since a protobuf key need not be valid text
	raw := decodeHexKey(string(text))
	if raw == nil {
		return crypto.UnmarshalPrivateKey(data)
	}
	key, err := crypto.UnmarshalSecp256k1PrivateKey(raw)
	if err != nil {
		return nil, err
	}
	// Unmarshalling reduces the number modulo the curve's order, so a key that is too large comes back changed.
	if reduced, _ := key.Raw(); !bytes.Equal(reduced, raw) || bytes.Count(raw, []byte{0}) == len(raw) {
		return nil, errors.New("the number is outside the range of the curve")
	}
	return key, nil
}

// decodeHexKey decodes 64 hexadecimal digits with an optional 0x. It returns nil for other text.
func decodeHexKey(text string) []byte {
	raw, err := hex.DecodeString(strings.TrimPrefix(strings.TrimSpace(text), "0x"))
	if err != nil || len(raw) != 32 {
		return nil
	}
	return raw
}

func readIdentityFile(name string) ([]byte, fs.FileMode, error) {
	f, err := os.Open(name)
	if err != nil {
		return nil, 0, err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return nil, 0, err
	}
	if !info.Mode().IsRegular() {
		return nil, 0, errors.New("not a regular file")
	}
	data, err := io.ReadAll(io.LimitReader(f, maxIdentityBytes+1))
	switch {
	case err != nil:
		return nil, 0, err
	case len(data) == 0:
		return nil, 0, errors.New("empty: not a libp2p private key")
	case len(data) > maxIdentityBytes:
		return nil, 0, fmt.Errorf("over %d bytes: not a libp2p private key", maxIdentityBytes)
	}
	return data, info.Mode(), nil
}

// createIdentity writes a new key to the file called name. The file appears atomically, so no reader
// sees a partial key. If the file exists, the error wraps fs.ErrExist.
func createIdentity(name string, keyType int) (crypto.PrivKey, error) {
	key, _, err := crypto.GenerateKeyPair(keyType, 0)
	if err != nil {
		return nil, fmt.Errorf("make identity: %w", err)
	}
	data, err := crypto.MarshalPrivateKey(key)
	if err != nil {
		return nil, fmt.Errorf("make identity: %w", err)
	}
	if err := writeNewFile(name, data); err != nil {
		return nil, fmt.Errorf("create identity file %q: %w", name, err)
	}
	return key, nil
}

// writeNewFile writes data to a temporary file and hard-links that file to name, which fails if name exists. Then
// it syncs the directory, so that the new file survives a crash of the machine.
func writeNewFile(name string, data []byte) (err error) {
	dir := filepath.Dir(name)
	f, err := os.CreateTemp(dir, ".identity-*") // mode 0600
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.Remove(f.Name())) }()
	_, err = f.Write(data)
	if err = errors.Join(err, f.Sync(), f.Close()); err != nil {
		return err
	}
	if err := os.Link(f.Name(), name); err != nil {
		return err
	}
	if runtime.GOOS == "windows" {
		return nil // directories cannot be fsynced
	}
	d, err := os.Open(dir)
	if err != nil {
		return err
	}
	return errors.Join(d.Sync(), d.Close())
}
