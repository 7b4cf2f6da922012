/**
 * Notes when each group's commits passed which offsets, and when it rebalanced or had no member. The rows are in
 * `Passages.groups`, and their `who` is the hash of the group id.
 */
import type { GroupMachine } from "@chronik-effect/core/group/GroupMachine.ts"
import type { GroupCommand } from "@chronik-effect/core/group/model/Commands.ts"
import type { GroupRecord, OffsetRecord } from "@chronik-effect/core/group/model/GroupRecord.ts"
import { isRebalance } from "@chronik-effect/core/model/GroupPartitionState.ts"
import { monotonicMicros } from "../io/process/EventLoopTick.ts"
import { type Passages, type Reader, textHash } from "../observe/Passages.ts"
import type { MachineWatcher } from "./CoordinatorKind.ts"

export const Phase = { empty: 0, rebalancing: 1, stable: 2 } as const
/** The key of the changes of phase. Such a row has the old phase in `from`, and the new one in `detail`. */
export const PHASES = -1
/** The `from` of a group's first commit in a partition. */
export const NO_COMMIT = -1
/** The limit per shard on offsets that wait for the end of a transaction. Further ones get no time. */
const PENDING_MAX = 10_000

/** The key of a partition's commits. A topic that is created again has another one. */
export const commitsKey = (topicId: string, partition: number): number => textHash(topicId) + partition

export function phaseOf(machine: GroupMachine, groupId: string): number {
  const group = machine.groups.get(groupId)?.group ?? machine.shares.groups.get(groupId)
  if (group === undefined || group.members.size === 0) return Phase.empty
  return isRebalance(group.state) ? Phase.rebalancing : Phase.stable
}

const watchedSince = new WeakMap<GroupMachine, number>()

/** Returns when this node took over the machine's groups. */
export const watchedSinceMicros = (machine: GroupMachine): number => watchedSince.get(machine) ?? monotonicMicros()

/** Returns the member that commits, as a reader. A member's host starts with a slash, as in Kafka. */
function committerOf(passages: Passages, machine: GroupMachine, command: GroupCommand | undefined): Reader | undefined {
  if (command?._tag !== "Commit") return undefined
  const member = machine.groups.get(command.groupId)?.group.members.get(command.memberId)
  return member && passages.readerOf(member, member.clientId, member.clientHost.slice(1))
}

/** It has neither the metadata nor a request's copy of the group id, because the memory account does not cover it. */
interface Commit {
  readonly groupId: string
  readonly topic: string
  readonly partition: number
  readonly offset: number
  readonly committer: Reader | undefined
}

export function watchPassages(passages: Passages, machine: GroupMachine): MachineWatcher<GroupCommand, GroupRecord> {
  watchedSince.set(machine, monotonicMicros())
  /** The groups with members. */
  const phases = new Map<string, number>()
  for (const groupId of machine.groupIds()) {
    const phase = phaseOf(machine, groupId)
    if (phase !== Phase.empty) phases.set(groupId, phase)
  }
  const touched = new Set<string>()
  /** By producer id, the last commit of each group and partition. */
  const pending = new Map<number, Map<string, Commit>>()
  let pendingCount = 0
  const noteCommit = ({ groupId, topic, partition, offset, committer }: Commit): void => {
    const before = machine.groups.get(groupId)?.offsets.get(topic, partition)?.offset ?? NO_COMMIT
    const topicId = offset > before && machine.environment.topics().topic(topic)?.topicId
    if (!topicId) return
    const key = commitsKey(topicId, partition)
    passages.groups.add(key, textHash(groupId), before, offset, monotonicMicros(), 0, committer)
  }
  const noteOffset = (record: OffsetRecord, command: GroupCommand | undefined): void => {
    const { topic, partition, value, producer } = record
    if (value === null) return
    const groupId = machine.groups.get(record.groupId)?.group.groupId ?? record.groupId
    const committer = committerOf(passages, machine, command)
    const commit = { groupId, topic, partition, offset: value.offset, committer }
    if (producer === undefined) return noteCommit(commit)
    if (pendingCount >= PENDING_MAX) return
    const commits = pending.getOrInsertComputed(producer.producerId, () => new Map())
    const key = `${textHash(groupId)} ${partition} ${topic}`
    if (!commits.has(key)) pendingCount++
    commits.set(key, commit)
  }
  return {
    decided: (command) => {
      // A heartbeat is the first command after a session has expired.
      if (command._tag === "Join" || command._tag === "Leave" || command._tag === "Heartbeat")
        touched.add(command.groupId)
    },
    replaying: (record, command) => {
      if (record._tag === "TransactionEnd") {
        const commits = pending.get(record.producer.producerId)
        if (commits === undefined) return
        pending.delete(record.producer.producerId)
        pendingCount -= commits.size
        if (record.value.committed) for (const commit of commits.values()) noteCommit(commit)
      } else if (record._tag === "Offset") noteOffset(record, command)
      else if (record._tag !== "SharePartition") touched.add(record.groupId)
    },
    roundEnded: () => {
      for (const groupId of touched) {
        const [before, phase] = [phases.get(groupId) ?? Phase.empty, phaseOf(machine, groupId)]
        if (phase === before) continue
        if (phase === Phase.empty) phases.delete(groupId)
        else phases.set(groupId, phase)
        // No row starts at a negative end, so these rows never merge.
        passages.groups.add(PHASES, textHash(groupId), before, -1, monotonicMicros(), phase)
      }
      if (touched.size > 0) touched.clear()
    },
    discarded: () => pending.clear()
  }
}
