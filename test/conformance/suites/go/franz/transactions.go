package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"conformance/cases"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

func teller(id string) *kgo.Client {
	return client(kgo.TransactionalID(id), kgo.RecordPartitioner(kgo.ManualPartitioner()))
}

func say(ctx context.Context, producer *kgo.Client, topic, value string) error {
	return producer.ProduceSync(ctx, &kgo.Record{Topic: topic, Value: []byte(value)}).FirstErr()
}

// readValues returns the first count values of a topic, or fewer if the context ends first.
func readValues(ctx context.Context, topic string, count int, isolation kgo.IsolationLevel) string {
	consumer := client(
		kgo.ConsumeTopics(topic), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()), kgo.FetchIsolationLevel(isolation),
		kgo.FetchMaxWait(200*time.Millisecond),
	)
	defer consumer.Close()
	values := []string{}
	for len(values) < count && ctx.Err() == nil {
		for _, record := range consumer.PollFetches(ctx).Records() {
			values = append(values, string(record.Value))
		}
	}
	return fmt.Sprint(values)
}

// session reads a topic in a group and writes what it read in the transaction that commits its offsets.
func session(source string) (*kgo.GroupTransactSession, error) {
	return kgo.NewGroupTransactSession(
		seed, kgo.TransactionalID("t-"+source), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.ConsumerGroup("g-"+source), kgo.ConsumeTopics(source), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.RequireStableFetchOffsets(),
	)
}

// handle moves the next `count` records of a session to another topic, in one transaction.
func handle(ctx context.Context, worker *kgo.GroupTransactSession, target string, count int, end kgo.TransactionEndTry) error {
	if err := worker.Begin(); err != nil {
		return err
	}
	for left := count; left > 0; {
		fetches := worker.PollRecords(ctx, left)
		if err := fetches.Err(); err != nil {
			return err
		}
		for _, record := range fetches.Records() {
			left--
			if err := worker.ProduceSync(ctx, &kgo.Record{Topic: target, Value: record.Value}).FirstErr(); err != nil {
				return err
			}
		}
	}
	committed, err := worker.End(ctx, end)
	return cases.First(err, cases.Expect("committed", committed, bool(end)))
}

func together(ctx context.Context) error {
	source, err := newTopic(ctx, "franz-source", 1)
	if err != nil {
		return err
	}
	target, err := newTopic(ctx, "franz-target", 1)
	if err != nil {
		return err
	}
	if err := produce(ctx, source, 0, 9); err != nil {
		return err
	}
	worker, err := session(source)
	if err != nil {
		return err
	}
	defer worker.Close()
	return cases.First(
		handle(ctx, worker, target, 3, kgo.TryCommit),
		handle(ctx, worker, target, 2, kgo.TryAbort),
		handle(ctx, worker, target, 6, kgo.TryCommit),
		cases.Expect("committed", readValues(ctx, target, 9, kgo.ReadCommitted()), "[0 1 2 3 4 5 6 7 8]"),
		cases.Expect("all", readValues(ctx, target, 11, kgo.ReadUncommitted()), "[0 1 2 3 4 3 4 5 6 7 8]"),
	)
}

func stillOpen(ctx context.Context) error {
	topic, err := newTopic(ctx, "franz-open", 1)
	if err != nil {
		return err
	}
	producer := teller("t-" + topic)
	defer producer.Close()
	if err := cases.First(producer.BeginTransaction(), say(ctx, producer, topic, "open"), produce(ctx, topic, 1, 2)); err != nil {
		return err
	}
	short, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	return cases.First(
		cases.Expect("all", readValues(ctx, topic, 2, kgo.ReadUncommitted()), "[open 1]"),
		cases.Expect("committed, while it is open", readValues(short, topic, 1, kgo.ReadCommitted()), "[]"),
		producer.EndTransaction(ctx, kgo.TryCommit),
		cases.Expect("committed", readValues(ctx, topic, 2, kgo.ReadCommitted()), "[open 1]"),
	)
}

func younger(ctx context.Context) error {
	topic, err := newTopic(ctx, "franz-fenced", 1)
	if err != nil {
		return err
	}
	old, young := teller("t-"+topic), teller("t-"+topic)
	defer old.Close()
	defer young.Close()
	if err := cases.First(
		old.BeginTransaction(), say(ctx, old, topic, "old"),
		young.BeginTransaction(), say(ctx, young, topic, "young"),
	); err != nil {
		return err
	}
	refused := say(ctx, old, topic, "older")
	if !errors.Is(refused, kerr.InvalidProducerEpoch) && !errors.Is(refused, kerr.ProducerFenced) {
		return fmt.Errorf("the older producer was not fenced: %v", refused)
	}
	return cases.First(
		young.EndTransaction(ctx, kgo.TryCommit),
		cases.Expect("committed", readValues(ctx, topic, 1, kgo.ReadCommitted()), "[young]"),
	)
}
