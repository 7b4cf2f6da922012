// Package cases runs the test cases of a client program and prints one line per case, which External.ts parses.
package cases

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"fmt"
	"os"
	"strings"
	"time"
)

// Case is a named function that returns an error if the case fails.
type Case struct {
	Name string
	Run  func(ctx context.Context) error
}

// Limit is how long one case may take.
const Limit = 60 * time.Second

// Topic returns a unique topic name.
func Topic(prefix string) string {
	var bytes [6]byte
	if _, err := rand.Read(bytes[:]); err != nil {
		panic(err)
	}
	return prefix + "-" + hex.EncodeToString(bytes[:])
}

// Expect compares the printed forms of two values.
func Expect(what string, actual, expected any) error {
	if got, want := fmt.Sprint(actual), fmt.Sprint(expected); got != want {
		return fmt.Errorf("%s: expected %s, got %s", what, want, got)
	}
	return nil
}

// First returns the first error that is not nil.
func First(errs ...error) error {
	for _, err := range errs {
		if err != nil {
			return err
		}
	}
	return nil
}

// Gapped returns the case for the topic of test/support/GappedTopic.ts. Its reader returns the committed values.
// Without that topic, the case has no name, and does not run.
func Gapped(read func(ctx context.Context, topic string, expected []string) ([]string, error)) Case {
	return Case{Name: os.Getenv("GAPPED_CASE"), Run: func(ctx context.Context) error {
		expected := strings.Split(os.Getenv("GAPPED_VALUES"), "\n")
		values, err := read(ctx, os.Getenv("GAPPED_TOPIC"), expected)
		return First(err, Expect("values", values, expected))
	}}
}

// wanted reports whether a name contains a line of CASES. If CASES is empty, every name matches.
func wanted(name string) bool {
	only := os.Getenv("CASES")
	for _, part := range strings.Split(only, "\n") {
		if strings.Contains(name, part) {
			return true
		}
	}
	return false
}

// Run runs the wanted cases in order.
func Run(all []Case) {
	for _, one := range all {
		if one.Name == "" || !wanted(one.Name) {
			continue
		}
		started := time.Now()
		ctx, cancel := context.WithTimeout(context.Background(), Limit)
		err := one.Run(ctx)
		cancel()
		verdict := "ok " + one.Name
		if err != nil {
			verdict = "not ok " + one.Name + ": " + strings.Join(strings.Fields(err.Error()), " ")
		}
		fmt.Fprintf(os.Stdout, "%s\t%.1f\n", verdict, time.Since(started).Seconds())
	}
}
