/** Limits on the state that a client can make a consumer group hold, and the errors beyond those limits. */

import { expect, test } from "vitest"
import { ZERO_UUID } from "../../../src/base/Uuid.ts"
import { GroupMachine } from "../../../src/group/GroupMachine.ts"
import type { ConsumerHeartbeatCommand, GroupResult } from "../../../src/group/model/Commands.ts"
import {
  defaultConsumerEnvironment,
  IDENTITY_LENGTH_MAX,
  SUBSCRIBED_CHARACTERS_MAX,
  SUBSCRIBED_TOPICS_MAX,
  TOPIC_NAME_LENGTH_MAX
} from "../../../src/group/state/ConsumerEnvironment.ts"
import { UNLIMITED_ROOM } from "../../../src/memory/MemoryAccount.ts"
import { ErrorCode } from "../../../src/model/ErrorCode.ts"
import { anonymous } from "../../../src/security/Principal.ts"
import { momentAt } from "../../model/Moments.ts"
import { defaultGroupConfig } from "../DefaultConfig.ts"

const makeMachine = (): GroupMachine =>
  new GroupMachine(
    defaultGroupConfig,
    {
      ...defaultConsumerEnvironment,
      compileRegex: (pattern) => ({ matches: (name) => name === pattern })
    },
    UNLIMITED_ROOM
  )

const ask = (machine: GroupMachine, changes: Partial<ConsumerHeartbeatCommand>, now = 1_000): GroupResult => {
  const decision = machine.decide(
    1,
    {
      _tag: "ConsumerHeartbeat",
      groupId: "g",
      memberId: "m",
      memberEpoch: 0,
      instanceId: null,
      rackId: null,
      rebalanceTimeoutMs: 30_000,
      subscribedTopicNames: ["t"],
      subscribedTopicRegex: null,
      serverAssignor: null,
      topicPartitions: [],
      asker: { principal: anonymous, host: "127.0.0.1" },
      clientId: "c",
      clientHost: "/127.0.0.1",
      requireMemberId: true,
      uuid: "u",
      ...changes
    },
    momentAt(now)
  )
  for (const record of decision.records) machine.replay(record, momentAt(now))
  return decision.responses[0]!.response
}

const codeOf = (changes: Partial<ConsumerHeartbeatCommand>): ErrorCode => {
  const result = ask(makeMachine(), changes)
  return result._tag === "ConsumerHeartbeat" ? result.errorCode : ErrorCode.UNKNOWN_SERVER_ERROR
}

const names = (count: number, length: number): ReadonlyArray<string> =>
  Array.from({ length: count }, (_, i) => String(i).padEnd(length, "x"))

test("a subscription's topic names are limited in number, length and total size", () => {
  const fitting = Math.floor(SUBSCRIBED_CHARACTERS_MAX / TOPIC_NAME_LENGTH_MAX)
  expect(codeOf({ subscribedTopicNames: names(SUBSCRIBED_TOPICS_MAX, 5) })).toBe(ErrorCode.NONE)
  expect(codeOf({ subscribedTopicNames: names(SUBSCRIBED_TOPICS_MAX + 1, 5) })).toBe(ErrorCode.INVALID_REQUEST)
  expect(codeOf({ subscribedTopicNames: names(1, TOPIC_NAME_LENGTH_MAX) })).toBe(ErrorCode.NONE)
  expect(codeOf({ subscribedTopicNames: names(1, TOPIC_NAME_LENGTH_MAX + 1) })).toBe(ErrorCode.INVALID_REQUEST)
  expect(codeOf({ subscribedTopicNames: names(fitting, TOPIC_NAME_LENGTH_MAX) })).toBe(ErrorCode.NONE)
  expect(codeOf({ subscribedTopicNames: names(fitting + 1, TOPIC_NAME_LENGTH_MAX) })).toBe(ErrorCode.INVALID_REQUEST)
})

test("ids and regular expressions are limited in length", () => {
  const longest = "x".repeat(IDENTITY_LENGTH_MAX)
  for (const changes of [{ memberId: longest }, { instanceId: longest }, { rackId: longest }]) {
    expect(codeOf(changes)).toBe(ErrorCode.NONE)
  }
  for (const changes of [{ memberId: `${longest}x` }, { instanceId: `${longest}x` }, { rackId: `${longest}x` }]) {
    expect(codeOf(changes)).toBe(ErrorCode.INVALID_REQUEST)
  }
  expect(codeOf({ subscribedTopicRegex: longest })).toBe(ErrorCode.NONE)
  expect(codeOf({ subscribedTopicRegex: `${longest}x` })).toBe(ErrorCode.INVALID_REGULAR_EXPRESSION)
})

test("no state is left after members come and go", () => {
  const machine = makeMachine()
  for (let i = 0; i < 1_000; i++) {
    const now = (i + 1) * 1_000
    ask(machine, { memberId: `m${i}`, instanceId: i % 2 === 0 ? null : `i${i}`, subscribedTopicRegex: `r${i}` }, now)
    const leaving = { memberId: `m${i - 2}`, memberEpoch: -1, instanceId: i % 2 === 0 ? null : `i${i - 2}` }
    if (i >= 2) ask(machine, leaving, now)
  }
  const group = machine.consumerGroup("g")!
  for (const held of [group.members, group.targets, group.currents, group.regexes, group.subscribedRegexes]) {
    expect(held.size).toBe(2)
  }
  expect(group.staticMembers.size).toBe(1)
  expect(group.subscribedTopics().size).toBe(1)
})

test("an old offset lasts for the retention time after the last member has left", () => {
  const machine = makeMachine()
  const weekMs = defaultGroupConfig.offsetsRetentionMs
  ask(machine, {})
  const value = {
    offset: 5,
    leaderEpoch: 0,
    metadata: "",
    commitTimestamp: 1_000,
    expireTimestamp: -1,
    topicId: ZERO_UUID
  }
  machine.replay({ _tag: "Offset", groupId: "g", topic: "t", partition: 0, value }, momentAt(1_000))
  ask(machine, { memberEpoch: -1 }, 10 * weekMs)
  const expiredAt = (now: number) => machine.decide(1, { _tag: "ExpireOffsets" }, momentAt(now)).records
  expect(expiredAt(11 * weekMs - 60_000)).toEqual([])
  expect(expiredAt(11 * weekMs)[0]).toMatchObject({ _tag: "Offset", value: null })
})

test("the first member of an emptied group does not wait for the assignment interval", () => {
  const machine = makeMachine()
  expect(defaultConsumerEnvironment.settingsOf("g").assignmentIntervalMs).toBeGreaterThan(0)
  ask(machine, {})
  ask(machine, { memberEpoch: -1 })
  expect(machine.groups.get("g")!.group).toHaveProperty("targetEpoch", 3)
  expect(ask(machine, { memberId: "first" })).toMatchObject({ memberEpoch: 4 })
  ask(machine, { memberId: "second" })
  expect(machine.groups.get("g")!.group).toHaveProperty("targetEpoch", 4)
})
