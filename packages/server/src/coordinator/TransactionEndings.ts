/**
 * Writes a transaction's markers to its partitions, and notifies the coordinator's state machine when all are written.
 *
 * Each transaction that is committing or aborting has its own fiber. If a marker cannot be written (the partition has
 * no leader, or a node is down), the fiber retries until it succeeds, because consumers are waiting for the marker. A
 * deleted topic needs no marker. Partitions do not wait for each other, because one can be much slower than the rest: a
 * local marker may be blocked until a second replica recovers, while another node responds promptly.
 *
 * The fiber stops if another node becomes the coordinator or this node reloads the log, because the new coordinator
 * then writes the markers. Otherwise, a late marker could end the producer's next transaction: before transactions v2,
 * that transaction has the same producer id and epoch.
 */

import type { MetadataImage } from "@chronik-effect/core/metadata/MetadataImage.ts"
import { ErrorCode, errorName } from "@chronik-effect/core/model/ErrorCode.ts"
import type { MarkersWrittenCommand, TransactionResult } from "@chronik-effect/core/transaction/Commands.ts"
import { TransactionState } from "@chronik-effect/core/transaction/Transaction.ts"
import type { Ending } from "@chronik-effect/core/transaction/TransactionMachine.ts"
import { Data, Effect, Schedule } from "effect"
import type { MarkerHold } from "./MarkerHold.ts"
import type { EndOfTransaction, TopicPartition } from "./TransactionMarkers.ts"

export interface EndingParts {
  /** This node's id. */
  readonly nodeId: number
  readonly image: () => MetadataImage
  /**
   * Waits for this node's metadata to include everything committed before the call. Returns whether it has caught up.
   */
  readonly caughtUp: Effect.Effect<boolean>
  /** Writes markers on the node that leads the partitions. Returns one error code per partition. */
  readonly write: (
    leader: number,
    partitions: ReadonlyArray<TopicPartition>,
    end: EndOfTransaction
  ) => Effect.Effect<ReadonlyArray<ErrorCode>>
  readonly ask: (command: MarkersWrittenCommand) => Effect.Effect<TransactionResult>
  /** Whether no newer fiber on this node has started writing markers for the same transactional id. */
  readonly isCurrent: () => boolean
  readonly progress: EndingProgress
  readonly hold: MarkerHold
}

/** What the completion of one transaction is waiting for. */
export class EndingProgress {
  /** The groups of partitions whose markers are being written or retried. */
  readonly writing = new Set<Group>()
  step: "metadata" | "hold" | "markers" | "record" = "metadata"

  waitsFor(): string {
    if (this.step === "metadata") return "this node's metadata has not caught up with the controller"
    if (this.step === "hold") return "the archive is reading the ends of the logs"
    if (this.step === "record") return "the transaction's completion is not committed"
    const [group] = this.writing
    if (group === undefined) return "the transaction markers are not written"
    const { topic, partition } = group.partitions[0]!
    const others = [...this.writing].reduce((sum, { partitions }) => sum + partitions.length, -1)
    const place = group.leader < 0 ? "has no leader" : `on node ${group.leader} has no transaction marker yet`
    return `${topic}-${partition} ${place}${others > 0 ? `, and ${others} more markers are missing` : ""}`
  }
}

/** Groups partitions by topic. The partitions of each topic must already be adjacent. */
export const byTopic = (partitions: ReadonlyArray<TopicPartition>) => {
  const topics: Array<{ readonly name: string; readonly partitions: Array<number> }> = []
  for (const { topic, partition } of partitions) {
    const last = topics.at(-1)
    if (last?.name === topic) last.partitions.push(partition)
    else topics.push({ name: topic, partitions: [partition] })
  }
  return topics
}

/** Doubles from 10 ms up to one second. */
const backoff = Schedule.min([Schedule.exponential("10 millis"), Schedule.spaced("1 second")])

/** Repeats `attempt` until it returns true or a newer fiber takes over. */
const untilDone = <E>(
  { isCurrent }: EndingParts,
  attempt: Effect.Effect<boolean, E>,
  schedule: Schedule.Schedule<unknown> = backoff
): Effect.Effect<unknown, E> =>
  Effect.repeat(
    Effect.suspend(() => (isCurrent() ? attempt : Effect.succeed(true))),
    { schedule, until: (isDone) => isDone }
  )

function* passHold({ progress, hold }: EndingParts, next: EndingProgress["step"]): Effect.fn.Return<void> {
  progress.step = "hold"
  yield* hold.pass()
  progress.step = next
}

export const completeTransaction = Effect.fnUntraced(
  function* (parts: EndingParts, { transactionalId, transaction }: Ending, coordinatorEpoch: number) {
    const { producerId, producerEpoch, state, clientVersion, partitions } = transaction
    const committed = state === TransactionState.PrepareCommit
    const end: EndOfTransaction = {
      producerId,
      producerEpoch,
      committed,
      coordinatorEpoch,
      transactionVersion: clientVersion
    }
    const all = [...partitions].flatMap(([topic, numbers]) => numbers.map((partition) => ({ topic, partition })))
    // If a partition is unknown, wait for this node's metadata to catch up before treating it as deleted. It may just
    // have been created through another node.
    const isUnknown = ({ topic, partition }: TopicPartition) =>
      parts.image().topic(topic)?.partitions[partition] === undefined
    const knowsAll = Effect.suspend(() => (all.some(isUnknown) ? parts.caughtUp : Effect.succeed(true)))
    parts.progress.step = "metadata"
    yield* untilDone(parts, knowsAll, Schedule.spaced("10 millis"))
    yield* passHold(parts, "markers")
    const isReplaced = yield* Effect.match(writeMarkersTo(parts, all, end), {
      onFailure: () => true,
      onSuccess: () => false
    })
    if (isReplaced)
      return yield* Effect.logInfo(`Transaction ${transactionalId} has a new coordinator, which will complete it.`)
    yield* passHold(parts, "record")
    const recorded = Effect.map(
      parts.ask({ _tag: "Marked", transactionalId, producerId, producerEpoch }),
      ({ errorCode }) => errorCode === ErrorCode.NONE || errorCode === ErrorCode.NOT_COORDINATOR
    )
    yield* untilDone(parts, recorded)
  },
  (effect, _parts, { transactionalId, transaction }) =>
    Effect.withSpan(effect, "transaction markers", {
      attributes: {
        "chronik.transactional_id": transactionalId,
        "chronik.committed": transaction.state === TransactionState.PrepareCommit
      },
      captureStackTrace: false
    })
)

/** The failure that means that another node now coordinates the transaction. */
class Replaced extends Data.TaggedError("Replaced") {}

interface Group {
  /** -1 if there is currently no leader. */
  readonly leader: number
  readonly partitions: ReadonlyArray<TopicPartition>
}

/**
 * Groups the partitions that can be waited for together: all partitions of one remote node, or a single local
 * partition. Deleted partitions are omitted.
 */
const groupsOf = ({ image, nodeId }: EndingParts, partitions: ReadonlyArray<TopicPartition>): ReadonlyArray<Group> => {
  const groups: Array<Group> = []
  const byLeader = new Map<number, Array<TopicPartition>>()
  for (const one of partitions) {
    const partitionImage = image().topic(one.topic)?.partitions[one.partition]
    if (partitionImage === undefined) continue
    const led = byLeader.get(partitionImage.leader)
    if (led !== undefined) led.push(one)
    else {
      const partitions = [one]
      groups.push({ leader: partitionImage.leader, partitions })
      if (partitionImage.leader !== nodeId) byLeader.set(partitionImage.leader, partitions)
    }
  }
  return groups
}

/**
 * Writes markers until all partitions have one. Once the partitions are split into groups, each group retries
 * independently.
 */
const writeMarkersTo = (
  parts: EndingParts,
  partitions: ReadonlyArray<TopicPartition>,
  end: EndOfTransaction
): Effect.Effect<unknown, Replaced> => {
  const { writing } = parts.progress
  let remaining = partitions
  let group: Group | undefined
  const setGroup = (next?: Group) => {
    if (group !== undefined) writing.delete(group)
    if (next !== undefined) writing.add(next)
    group = next
  }
  const attempt = Effect.gen(function* () {
    const groups = groupsOf(parts, remaining)
    setGroup(groups.length === 1 ? groups[0] : undefined)
    if (group === undefined) {
      const each = (one: Group) => writeMarkersTo(parts, one.partitions, end)
      yield* Effect.forEach(groups, each, { concurrency: "unbounded", discard: true })
      return true
    }
    remaining = group.leader < 0 ? group.partitions : yield* writeAll(parts, group, end)
    return remaining.length === 0
  })
  return Effect.ensuring(untilDone(parts, attempt), Effect.sync(setGroup))
}

/** Writes the markers for one group. Returns the partitions that still need one. */
const writeAll = Effect.fnUntraced(function* (
  { write }: EndingParts,
  { leader, partitions }: Group,
  end: EndOfTransaction
) {
  const codes = yield* write(leader, partitions, end)
  const remaining: Array<TopicPartition> = []
  for (const [i, one] of partitions.entries()) {
    const errorCode = codes[i] ?? ErrorCode.UNKNOWN_SERVER_ERROR
    if (errorCode === ErrorCode.TRANSACTION_COORDINATOR_FENCED) return yield* new Replaced()
    // Treat INVALID_PRODUCER_EPOCH as success: a partition with a newer producer epoch already has this marker, or one
    // from an operator. The other partitions still need their markers.
    if (errorCode === ErrorCode.NONE || errorCode === ErrorCode.INVALID_PRODUCER_EPOCH) continue
    yield* Effect.logDebug(
      `${one.topic}-${one.partition} has no marker for producer ${end.producerId} yet: ${errorName(errorCode)}`
    )
    remaining.push(one)
  }
  return remaining
})
