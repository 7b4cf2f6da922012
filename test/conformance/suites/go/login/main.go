// Authenticates with franz-go over TLS, produces a record and consumes it.
// Usage: login HOST:PORT CA-FILE MECHANISM USER PASSWORD TOPIC
package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"os"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/oauth"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"
)

func mechanism(name, user, password string) sasl.Mechanism {
	switch name {
	case "PLAIN":
		return plain.Auth{User: user, Pass: password}.AsMechanism()
	case "SCRAM-SHA-256":
		return scram.Auth{User: user, Pass: password}.AsSha256Mechanism()
	case "SCRAM-SHA-512":
		return scram.Auth{User: user, Pass: password}.AsSha512Mechanism()
	default:
		return oauth.Auth{Token: password}.AsMechanism()
	}
}

func main() {
	address, file, name, user, password, topic := os.Args[1], os.Args[2], os.Args[3], os.Args[4], os.Args[5], os.Args[6]
	pem, err := os.ReadFile(file)
	if err != nil {
		panic(err)
	}
	authorities := x509.NewCertPool()
	authorities.AppendCertsFromPEM(pem)
	ctx, cancel := context.WithTimeout(context.Background(), 20*time.Second)
	defer cancel()
	client, err := kgo.NewClient(
		kgo.SeedBrokers(address),
		kgo.DialTLSConfig(&tls.Config{RootCAs: authorities}),
		kgo.SASL(mechanism(name, user, password)),
		kgo.AllowAutoTopicCreation(),
		kgo.ConsumeTopics(topic),
		kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()),
	)
	if err != nil {
		panic(err)
	}
	defer client.Close()
	if err := client.Ping(ctx); err != nil {
		fmt.Println("refused:", err)
		os.Exit(3)
	}
	if err := client.ProduceSync(ctx, &kgo.Record{Topic: topic, Value: []byte(name)}).FirstErr(); err != nil {
		fmt.Println(err)
		os.Exit(1)
	}
	fetches := client.PollFetches(ctx)
	if err := fetches.Err(); err != nil {
		fmt.Println(err)
		os.Exit(1)
	}
	fmt.Println("read", string(fetches.Records()[0].Value))
}
