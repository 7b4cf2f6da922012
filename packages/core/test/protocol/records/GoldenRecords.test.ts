/**
 * Records that Apache Kafka 4.3.1 wrote to `__consumer_offsets` and `__transaction_state`. Each must decode to its last
 * byte and encode to the same bytes. Recorded by test/conformance/recordGoldenRecords.ts.
 */

import { readFileSync } from "node:fs"
import { decodeGroupRecord, encodeGroupRecord } from "@chronik-effect/core/group/RecordCodec.ts"
import * as ConsumerGroup from "@chronik-effect/core/protocol/records/ConsumerGroupRecords.ts"
import {
  ConsumerProtocolAssignment,
  ConsumerProtocolSubscription
} from "@chronik-effect/core/protocol/records/ConsumerProtocol.ts"
import {
  decodeKey,
  decodeVersioned,
  encodeKey,
  encodeVersioned,
  keyType
} from "@chronik-effect/core/protocol/records/CoordinatorRecord.ts"
import { GroupMetadataKey, GroupMetadataValue } from "@chronik-effect/core/protocol/records/GroupMetadata.ts"
import { OffsetCommitKey, OffsetCommitValue } from "@chronik-effect/core/protocol/records/OffsetCommit.ts"
import { TransactionLogKey, TransactionLogValue } from "@chronik-effect/core/protocol/records/TransactionLog.ts"
import { expect, test } from "vitest"
import type { Message } from "../../../src/protocol/codec/Descriptor.ts"

type Schema = readonly [key: Message<unknown>, value: Message<unknown>]

const schemas: Readonly<Record<string, ReadonlyMap<number, Schema>>> = {
  __transaction_state: new Map([[0, [TransactionLogKey, TransactionLogValue]]]),
  __consumer_offsets: new Map<number, Schema>([
    [1, [OffsetCommitKey, OffsetCommitValue]],
    [2, [GroupMetadataKey, GroupMetadataValue]],
    [3, [ConsumerGroup.ConsumerGroupMetadataKey, ConsumerGroup.ConsumerGroupMetadataValue]],
    [5, [ConsumerGroup.ConsumerGroupMemberMetadataKey, ConsumerGroup.ConsumerGroupMemberMetadataValue]],
    [
      6,
      [ConsumerGroup.ConsumerGroupTargetAssignmentMetadataKey, ConsumerGroup.ConsumerGroupTargetAssignmentMetadataValue]
    ],
    [7, [ConsumerGroup.ConsumerGroupTargetAssignmentMemberKey, ConsumerGroup.ConsumerGroupTargetAssignmentMemberValue]],
    [
      8,
      [ConsumerGroup.ConsumerGroupCurrentMemberAssignmentKey, ConsumerGroup.ConsumerGroupCurrentMemberAssignmentValue]
    ]
  ])
}

interface GoldenRecord {
  readonly topic: string
  readonly key: string
  readonly value: string
}

const records = (
  JSON.parse(readFileSync(new URL("../golden/records/kafka.json", import.meta.url), "utf8")) as Array<GoldenRecord>
).map(({ topic, key, value }) => {
  const keyBytes = Buffer.from(key, "base64")
  return { topic, type: keyType(keyBytes), keyBytes, valueBytes: Buffer.from(value, "base64") }
})

const base64 = (bytes: Uint8Array): string => Buffer.from(bytes).toString("base64")

const SHARE_TYPES = [10, 11, 12, 13, 14]

test.each(SHARE_TYPES)("share group records of key type %i", (type) => {
  const found = records.filter((record) => record.type === type)
  expect(found).not.toEqual([])
  for (const { keyBytes, valueBytes } of found) {
    const { key, value } = encodeGroupRecord(decodeGroupRecord(keyBytes, valueBytes)!)
    expect([base64(key), base64(value!)]).toEqual([base64(keyBytes), base64(valueBytes)])
  }
})

test.each(records.filter(({ type }) => !SHARE_TYPES.includes(type)))(
  "$topic key type $type",
  ({ topic, type, keyBytes, valueBytes }) => {
    const [keyMessage, valueMessage] = schemas[topic]!.get(type)!
    expect(base64(encodeKey(type, keyMessage, decodeKey(keyMessage, keyBytes) as object))).toBe(base64(keyBytes))
    const value = decodeVersioned(valueMessage, valueBytes) as object
    expect(base64(encodeVersioned(valueMessage, valueBytes.readInt16BE(0), value))).toBe(base64(valueBytes))
  }
)

const members = records
  .filter(({ topic, type }) => topic === "__consumer_offsets" && type === 2)
  .flatMap(({ valueBytes }) => decodeVersioned(GroupMetadataValue, valueBytes).members)

test("the messages that those groups' clients exchanged", () => {
  expect(members.length).toBeGreaterThan(0)
  for (const { subscription, assignment } of members) {
    const said = decodeVersioned(ConsumerProtocolSubscription, subscription)
    expect(said.topics.length).toBeGreaterThan(0)
    const version = Buffer.from(subscription).readInt16BE(0)
    expect(base64(encodeVersioned(ConsumerProtocolSubscription, version, said))).toBe(base64(subscription))
    if (assignment.length === 0) continue
    const given = decodeVersioned(ConsumerProtocolAssignment, assignment)
    const givenVersion = Buffer.from(assignment).readInt16BE(0)
    expect(base64(encodeVersioned(ConsumerProtocolAssignment, givenVersion, given))).toBe(base64(assignment))
  }
})
