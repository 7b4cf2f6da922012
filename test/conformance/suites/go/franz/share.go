package main

import (
	"context"
	"fmt"

	"conformance/cases"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// shareGroup is a share group and a topic with the same name. The topic has the records 0 to 3.
type shareGroup struct {
	ctx   context.Context
	admin *kadm.Client
	name  string
}

func withShareGroup(body func(shareGroup) error) func(context.Context) error {
	return withAdmin(func(ctx context.Context, admin *kadm.Client) error {
		g := shareGroup{ctx, admin, cases.Topic("franz-share")}
		_, err := admin.CreateTopic(ctx, 1, -1, nil, g.name)
		if err := cases.First(err, produce(ctx, g.name, 0, 4), g.reset(0)); err != nil {
			return err
		}
		return body(g)
	})
}

func (g shareGroup) reset(offset int64) error {
	var offsets kadm.Offsets
	offsets.AddOffset(g.name, 0, offset, -1)
	altered, err := g.admin.AlterShareGroupOffsets(g.ctx, g.name, offsets)
	return cases.First(err, altered.Error())
}

func (g shareGroup) member(options ...kgo.Opt) *kgo.Client {
	return client(append(options, kgo.ShareGroup(g.name), kgo.ConsumeTopics(g.name))...)
}

// work polls once, expects these values and delivery counts, renews the records, and gives each its outcome.
func (g shareGroup) work(member *kgo.Client, expected string, outcomes ...kgo.AckStatus) error {
	records, err := read(g.ctx, member, 1)
	var labels []string
	for _, record := range records {
		labels = append(labels, fmt.Sprintf("%s#%d", record.Value, record.DeliveryCount()))
		record.Ack(kgo.AckRenew)
	}
	if err := cases.First(err, cases.Expect("records", labels, expected), member.FlushAcks(g.ctx)); err != nil {
		return err
	}
	for i, record := range records {
		record.Ack(outcomes[i])
	}
	return member.FlushAcks(g.ctx)
}

func (g shareGroup) expectLag(lag int) error {
	described, err := g.admin.DescribeShareGroupOffsets(g.ctx, g.name)
	offset, found := described[g.name].Offsets.Lookup(g.name, 0)
	return cases.First(err, described.Error(), cases.Expect("found", found, true), cases.Expect("lag", offset.Lag, lag))
}

func shareOutcomes(g shareGroup) error {
	failures := make(chan error, 100)
	member := g.member(kgo.ShareAckCallback(func(_ *kgo.Client, results kgo.ShareAckResults) {
		if !results.Ok() {
			failures <- results.Error()
		}
	}))
	defer member.Close()
	return cases.First(
		g.work(member, "[0#1 1#1 2#1 3#1]", kgo.AckAccept, kgo.AckRelease, kgo.AckReject, kgo.AckAccept),
		g.expectLag(1),
		g.work(member, "[1#2]", kgo.AckAccept),
		g.expectLag(0),
		cases.Expect("failed acknowledgements", len(failures), 0),
	)
}

func shareRecordLimit(g shareGroup) error {
	member := g.member(kgo.ShareMaxRecords(3), kgo.ShareMaxRecordsStrict())
	defer member.Close()
	return cases.First(
		g.work(member, "[0#1 1#1 2#1]", kgo.AckAccept, kgo.AckAccept, kgo.AckAccept),
		g.work(member, "[3#1]", kgo.AckAccept),
		g.expectLag(0),
	)
}

func shareAdmin(g shareGroup) error {
	if err := cases.First(g.reset(3), g.expectLag(1)); err != nil {
		return err
	}
	member := g.member()
	worked := g.work(member, "[3#1]", kgo.AckAccept)
	described, err := g.admin.DescribeShareGroups(g.ctx, g.name)
	busy := g.reset(0)
	member.Close()
	offsets, offsetsErr := g.admin.DeleteShareGroupOffsets(g.ctx, g.name, g.name)
	deleted, deleteErr := g.admin.DeleteGroup(g.ctx, g.name)
	return cases.First(
		worked, err, offsetsErr, offsets.Error(), deleteErr, deleted.Err,
		cases.Expect("state", described[g.name].GroupState, "Stable"),
		cases.Expect("assigned", described.AssignedPartitions().Lookup(g.name, 0), true),
		expectCode("a reset with a member", busy, kerr.NonEmptyGroup),
	)
}
