// Command corpus records three messages in a file.
package main

import (
	"bytes"
	"fmt"
	"log"
	"os"
	"time"

	"github.com/msgpath/msgpath/corpus"
)

func main() {
	w, err := corpus.Create(corpus.Options{Path: os.Args[1]})
	if err != nil {
		log.Fatal(err)
	}
	for i := range 3 {
		w.Record(corpus.Record{At: time.Unix(1_700_000_000, int64(i)), Topic: fmt.Sprint("/waku/2/rs/0/", i), Message: bytes.Repeat([]byte{byte(i)}, 100*i)})
	}
	if err := w.Close(); err != nil {
		log.Fatal(err)
	}
}
