/** One share group on a coordinator shard with an in-memory log, and commands to send to it. */

import { atOnce } from "@chronik-effect/core/base/Work.ts"
import { GroupMachine } from "@chronik-effect/core/group/GroupMachine.ts"
import type { GroupCommand, GroupResult } from "@chronik-effect/core/group/model/Commands.ts"
import type { ShareHeartbeat } from "@chronik-effect/core/group/model/ShareCommands.ts"
import { describeShareGroup } from "@chronik-effect/core/group/share/ShareViews.ts"
import { defaultConsumerEnvironment } from "@chronik-effect/core/group/state/ConsumerEnvironment.ts"
import { UNLIMITED_ROOM } from "@chronik-effect/core/memory/MemoryAccount.ts"
import { ErrorCode, errorName } from "@chronik-effect/core/model/ErrorCode.ts"
import { BatchBuilder } from "@chronik-effect/core/record/BatchBuilder.ts"
import {
  type DeadRange,
  decodeDeliveryState,
  encodeDeliveryState,
  stateStartingAt
} from "@chronik-effect/core/share/DeliveryState.ts"
import { Effect } from "effect"
import { expect } from "vitest"
import { FakeTopics, nameOf, topicIdOf } from "../../../core/test/group/consumer/FakeTopics.ts"
import { defaultGroupConfig } from "../../../core/test/group/DefaultConfig.ts"
import { visitBatches } from "../../src/coordinator/CoordinatorLog.ts"
import { MemoryLog } from "./MemoryLog.ts"
import { groupKind, openShard } from "./ShardHarness.ts"

const groupId = "g"
const first = { topicId: topicIdOf("t"), partition: 0 }

export const beat = (
  memberId: string,
  memberEpoch = 0,
  subscribedTopicNames = memberEpoch === 0 ? ["t"] : null
): ShareHeartbeat => ({
  _tag: "ShareHeartbeat",
  groupId,
  memberId,
  memberEpoch,
  subscribedTopicNames,
  rackId: null,
  clientId: "c",
  clientHost: "/127.0.0.1"
})

export const claim = (owner: string, leaderEpoch = 0): GroupCommand => ({
  _tag: "ClaimShareState",
  groupId,
  owner,
  partitions: [{ ...first, leaderEpoch }]
})

export const write = (
  owner: string,
  sequence: number,
  offset: number,
  deadLetters: Array<DeadRange> = []
): GroupCommand => {
  const state = encodeDeliveryState({ ...stateStartingAt(offset), deadLetters })
  return { _tag: "WriteShareState", groupId, partitions: [{ ...first, owner, sequence, state }] }
}

export const reset = (startOffset: number, partitionIndex = 0): GroupCommand => ({
  _tag: "AlterShareOffsets",
  groupId,
  topics: [{ topicName: "t", partitions: [{ partitionIndex, startOffset }] }]
})

export const READ: GroupCommand = { _tag: "ReadShareState", groupId }
export const DELETE: GroupCommand = { _tag: "DeleteGroup", groupId }
export const DELETE_OFFSETS: GroupCommand = { _tag: "DeleteShareOffsets", groupId, topics: [{ topicName: "t" }] }

const showState = (state: Uint8Array): string => {
  const { nextOffset, deadLetters } = decodeDeliveryState(state)
  return [`@${nextOffset}`, ...deadLetters.map(({ firstOffset }) => `dead:${firstOffset}`)].join(" ")
}

const show = (result: GroupResult): string => {
  if ("errorCode" in result && result.errorCode !== ErrorCode.NONE) return errorName(result.errorCode)
  if ("partitions" in result) {
    return result.partitions
      .map(({ errorCode, state }) => (state.length > 0 ? showState(state) : errorName(errorCode)))
      .join(" ")
  }
  switch (result._tag) {
    case "ShareHeartbeat": {
      const topics = result.assignment?.topicPartitions.map(
        ({ topicId, partitions }) => `${nameOf(topicId)}:${partitions}`
      )
      return `epoch ${result.memberEpoch}${topics === undefined ? "" : ` [${topics.join(" ")}]`}`
    }
    case "AlterShareOffsets":
      return errorName(result.responses[0]!.partitions[0]!.errorCode)
    case "DeleteShareOffsets":
      return errorName(result.responses[0]!.errorCode)
    case "Commit":
      return errorName(result.errorCodes[0]!)
    default:
      return "NONE"
  }
}

/** Keeps only the latest record of each key, and drops the tombstones. */
export const compact = (log: MemoryLog): void => {
  const latest = new Map<string, { key: Uint8Array; value: Uint8Array }>()
  for (const batch of log.batches.splice(0)) {
    atOnce(
      visitBatches(log.name, batch, (record) => {
        const [key, value] = [record.key()!, record.value()]
        latest.delete(key.join())
        if (value !== null) latest.set(key.join(), { key, value })
      })
    )
  }
  const builder = new BatchBuilder()
  builder.reset(0)
  for (const record of latest.values()) builder.append({ ...record, timestamp: 0 })
  if (latest.size > 0) log.batches.push(builder.finish({}))
}

export type Step = readonly [command: GroupCommand, expected: string]

/** Opens a shard that knows the topic `t`, with two partitions. */
export const openShare = Effect.fnUntraced(function* ({ assignmentIntervalMs = 0, shareMembersMax = 200 } = {}) {
  const log = new MemoryLog()
  const topics = new FakeTopics()
  topics.set("t", 2)
  const shareSettingsOf = () => ({ heartbeatIntervalMs: 5000, sessionTimeoutMs: 45_000, assignmentIntervalMs })
  const load = (view: FakeTopics) => {
    const environment = { ...defaultConsumerEnvironment, topics: () => view, shareSettingsOf, shareMembersMax }
    return openShard(log, {
      ...groupKind,
      makeMachine: () =>
        new GroupMachine({ ...defaultGroupConfig, initialRebalanceDelayMs: 0 }, environment, UNLIMITED_ROOM)
    })
  }
  let shard = yield* load(topics)
  const ask = (command: GroupCommand) => Effect.map(shard.ask(command), show)
  const run =
    (concurrency: 1 | "unbounded") =>
    (...steps: ReadonlyArray<Step>) =>
      Effect.map(
        Effect.forEach(steps, ([command]) => ask(command), { concurrency }),
        (results) => expect(results).toEqual(steps.map(([, expected]) => expected))
      )
  return {
    log,
    topics,
    ask,
    /** Sends each command after the response to the previous one. */
    steps: run(1),
    /** Sends the commands at once, so that all are decided before any is committed. */
    round: run("unbounded"),
    describe: () =>
      shard.read(
        (machine) => describeShareGroup(machine.shares, groupId),
        (code) => expect.unreachable(errorName(code))
      ),
    reload: Effect.fnUntraced(function* (view: FakeTopics = topics) {
      shard.close(ErrorCode.NOT_COORDINATOR)
      shard = yield* load(view)
    })
  }
})
