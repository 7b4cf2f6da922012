// Tests kafka-go's Writer and Reader. Usage: kafkago HOST:PORT
package main

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"conformance/cases"

	"github.com/segmentio/kafka-go"
)

var brokers = strings.Split(os.Args[1], ",")

func filledTopic(ctx context.Context, values []string, codec kafka.Compression) (string, error) {
	client := kafka.Client{Addr: kafka.TCP(brokers...)}
	topic := cases.Topic("kafka-go")
	created, err := client.CreateTopics(ctx, &kafka.CreateTopicsRequest{
		Topics: []kafka.TopicConfig{{Topic: topic, NumPartitions: 1, ReplicationFactor: -1}},
	})
	if err != nil {
		return "", err
	}
	if err := created.Errors[topic]; err != nil {
		return "", err
	}
	// A transport of its own has no metadata from before the topic.
	transport := &kafka.Transport{}
	defer transport.CloseIdleConnections()
	writer := kafka.Writer{
		Addr: client.Addr, Transport: transport, Topic: topic,
		Compression: codec, RequiredAcks: kafka.RequireAll, BatchSize: len(values),
	}
	defer writer.Close()
	var messages []kafka.Message
	for _, value := range values {
		messages = append(messages, kafka.Message{Value: []byte(value)})
	}
	return topic, writer.WriteMessages(ctx, messages...)
}

// readUntil returns the values up to the given one, and commits them if the reader has a group.
func readUntil(ctx context.Context, config kafka.ReaderConfig, last string) ([]string, error) {
	config.Brokers = brokers
	config.MaxWait = 500 * time.Millisecond
	reader := kafka.NewReader(config)
	defer reader.Close()
	var values []string
	for !slices.Contains(values, last) {
		message, err := reader.ReadMessage(ctx)
		if err != nil {
			return nil, fmt.Errorf("after %d records: %w", len(values), err)
		}
		values = append(values, string(message.Value))
	}
	return values, nil
}

var letters = []string{"a", "b", "c", "d"}

func roundTrip(codec kafka.Compression) func(context.Context) error {
	return func(ctx context.Context) error {
		topic, err := filledTopic(ctx, letters, codec)
		if err != nil {
			return err
		}
		values, err := readUntil(ctx, kafka.ReaderConfig{Topic: topic}, "d")
		return cases.First(err, cases.Expect("values", values, letters))
	}
}

func group(ctx context.Context) error {
	topic, err := filledTopic(ctx, letters, 0)
	if err != nil {
		return err
	}
	config := kafka.ReaderConfig{Topic: topic, GroupID: "g-" + topic}
	if _, err := readUntil(ctx, config, "b"); err != nil {
		return err
	}
	values, err := readUntil(ctx, config, "d")
	return cases.First(err, cases.Expect("values", values, letters[2:]))
}

func gapped(ctx context.Context, topic string, expected []string) ([]string, error) {
	values, err := readUntil(ctx, kafka.ReaderConfig{Topic: topic}, expected[len(expected)-1])
	// kafka-go returns aborted records and transaction markers, from any broker. A marker's value starts with a zero.
	return slices.DeleteFunc(values, func(value string) bool {
		return strings.HasPrefix(value, "aborted") || strings.HasPrefix(value, "\x00")
	}), err
}

func main() {
	all := []cases.Case{{Name: "resumes from its group's committed offsets", Run: group}, cases.Gapped(gapped)}
	for _, codec := range []kafka.Compression{0, kafka.Gzip, kafka.Snappy, kafka.Lz4, kafka.Zstd} {
		all = append(all, cases.Case{Name: fmt.Sprint("round-trips records with ", codec), Run: roundTrip(codec)})
	}
	cases.Run(all)
}
