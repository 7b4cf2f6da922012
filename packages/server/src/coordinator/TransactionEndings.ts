/**
 * Brings the end of each transaction to the partitions that took part, and tells the coordinator's machine when all have it.
 *
 * A fiber for each transaction that ends. What cannot be written now (a partition without a leader, a node that is gone) is tried
 * again until it can, since readers wait for it; a topic that was deleted needs no marker. Nobody waits for another's partition: a marker on
 * this node may take until a second replica is back, and another node answers in time. It stops when another node coordinates the
 * transaction, or this one has begun anew from the log: whoever begins then brings the end, and a marker that comes after that would end the
 * producer's next transaction, which looks the same where epochs are not raised.
 */
import type { MetadataImage } from "@chronik-effect/core/metadata/MetadataImage.ts"
import { ErrorCode, errorName } from "@chronik-effect/core/model/ErrorCode.ts"
import type { MarkedCommand, TransactionResult } from "@chronik-effect/core/transaction/Commands.ts"
import { TransactionState } from "@chronik-effect/core/transaction/Transaction.ts"
import type { Ending } from "@chronik-effect/core/transaction/TransactionMachine.ts"
import { Duration, Effect } from "effect"
import type { EndOfTransaction } from "./TransactionMarkers.ts"

export interface TopicPartition {
  readonly topic: string
  readonly partition: number
}

export interface EndingParts {
  /** This node. */
  readonly nodeId: number
  readonly image: () => MetadataImage
  /** Whether the image has come to hold all that was committed when this began. */
  readonly caughtUp: Effect.Effect<boolean>
  /** Writes on whichever node leads the partitions; one code each. */
  readonly write: (
    leader: number,
    partitions: ReadonlyArray<TopicPartition>,
    end: EndOfTransaction
  ) => Effect.Effect<ReadonlyArray<ErrorCode>>
  readonly ask: (command: MarkedCommand) => Effect.Effect<TransactionResult>
  /** Nobody else on this node has begun to bring an end to the same transactional id. */
  readonly isCurrent: () => boolean
}

/** Those of one topic stand together already. */
export const byTopic = (partitions: ReadonlyArray<TopicPartition>) => {
  const topics: Array<{ readonly name: string; readonly partitions: Array<number> }> = []
  for (const { topic, partition } of partitions) {
    const last = topics.at(-1)
    if (last?.name === topic) last.partitions.push(partition)
    else topics.push({ name: topic, partitions: [partition] })
  }
  return topics
}

const BACKOFF_MS_MIN = 10
const BACKOFF_MS_MAX = 1_000

export const bringEnding = Effect.fnUntraced(function* (
  parts: EndingParts,
  { transactionalId, transaction }: Ending,
  coordinatorEpoch: number
) {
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
  // Another node may have enrolled a partition that this one has not heard of yet: it must not be taken for a deleted one.
  const isUnknown = ({ topic, partition }: TopicPartition) =>
    parts.image().topic(topic)?.partitions[partition] === undefined
  while (parts.isCurrent() && all.some(isUnknown) && !(yield* parts.caughtUp)) {
    yield* Effect.sleep(Duration.millis(BACKOFF_MS_MIN))
  }
  const isReplaced = yield* Effect.match(bringTo(parts, all, end), { onFailure: () => true, onSuccess: () => false })
  if (isReplaced)
    return yield* Effect.logInfo(`The end of transaction ${transactionalId} is left to its new coordinator.`)
  for (let backoffMs = BACKOFF_MS_MIN; parts.isCurrent(); backoffMs = Math.min(backoffMs * 2, BACKOFF_MS_MAX)) {
    const { errorCode } = yield* parts.ask({ _tag: "Marked", transactionalId, producerId, producerEpoch })
    if (errorCode === ErrorCode.NONE || errorCode === ErrorCode.NOT_COORDINATOR) return
    yield* Effect.sleep(Duration.millis(backoffMs))
  }
})

/** Another node coordinates the transaction. */
type Replaced = "replaced"

interface Group {
  /** -1: none at the moment. */
  readonly leader: number
  readonly partitions: ReadonlyArray<TopicPartition>
}

/** Partitions that may be waited for together: those of one other node, or one of this node. What was deleted is in none. */
const groupsOf = ({ image, nodeId }: EndingParts, partitions: ReadonlyArray<TopicPartition>): ReadonlyArray<Group> => {
  const groups: Array<Group> = []
  const byLeader = new Map<number, Array<TopicPartition>>()
  for (const one of partitions) {
    const held = image().topic(one.topic)?.partitions[one.partition]
    if (held === undefined) continue
    const led = byLeader.get(held.leader)
    if (led !== undefined) led.push(one)
    else {
      const partitions = [one]
      groups.push({ leader: held.leader, partitions })
      if (held.leader !== nodeId) byLeader.set(held.leader, partitions)
    }
  }
  return groups
}

/** Until all have it. Once they have parted, groups go on by themselves. */
const bringTo = (
  parts: EndingParts,
  partitions: ReadonlyArray<TopicPartition>,
  end: EndOfTransaction
): Effect.Effect<void, Replaced> =>
  Effect.gen(function* () {
    let left = partitions
    for (let backoffMs = BACKOFF_MS_MIN; parts.isCurrent(); backoffMs = Math.min(backoffMs * 2, BACKOFF_MS_MAX)) {
      const groups = groupsOf(parts, left)
      if (groups.length > 1) {
        const each = (group: Group) => bringTo(parts, group.partitions, end)
        return yield* Effect.forEach(groups, each, { concurrency: "unbounded", discard: true })
      }
      const [group] = groups
      if (group === undefined) return
      left = group.leader < 0 ? group.partitions : yield* writeAll(parts, group, end)
      if (left.length === 0) return
      yield* Effect.sleep(Duration.millis(backoffMs))
    }
  })

/** Those that lack it still. */
const writeAll = Effect.fnUntraced(function* (
  { write }: EndingParts,
  { leader, partitions }: Group,
  end: EndOfTransaction
) {
  const codes = yield* write(leader, partitions, end)
  const left: Array<TopicPartition> = []
  for (const [i, one] of partitions.entries()) {
    const errorCode = codes[i] ?? ErrorCode.UNKNOWN_SERVER_ERROR
    if (errorCode === ErrorCode.TRANSACTION_COORDINATOR_FENCED) return yield* Effect.fail<Replaced>("replaced")
    // A partition that knows a later epoch has seen this end, or that of an operator. The others still wait for it.
    if (errorCode === ErrorCode.NONE || errorCode === ErrorCode.INVALID_PRODUCER_EPOCH) continue
    yield* Effect.logDebug(
      `${one.topic}-${one.partition} has no marker of producer ${end.producerId} yet: ${errorName(errorCode)}`
    )
    left.push(one)
  }
  return left
})
