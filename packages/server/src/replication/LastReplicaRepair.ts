/** The request to give up the damaged batches of a partition's only replica (`storage/cleaning/Repair`). */
import type { Rejection } from "@chronik-effect/core/metadata/Decide.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { Effect } from "effect"
import { findDamage, giveUpDamage, type OffsetRange } from "../storage/cleaning/Repair.ts"
import type { Partition } from "./Partition.ts"

const RANGES_SHOWN_MAX = 100

const CONSEQUENCES: ReadonlyMap<string, string> = new Map([
  [
    "__consumer_offsets",
    "A group whose latest commit is lost resumes at its previous commit, or by auto.offset.reset if it has none."
  ],
  [
    "__transaction_state",
    'A transactional producer whose latest state is lost must restart. Its open transaction blocks read_committed consumers until you abort it: after the repair, run "transaction find-hanging --older-than 0".'
  ],
  ["_schemas", "Register the lost schemas again under their old ids, before any new schema takes those ids."]
])
const DAMAGED = "The only replica is damaged."
const COMPACTED = "A key whose latest record is lost has its previous value again, or none."
const TRANSACTIONS = 'If a transaction marker is among them, see "transaction find-hanging".'
const NOT_TRIMMED = "The leader has changed, or cannot write to its disk. Try again."

const rangesFrom = (offset: number, ranges: ReadonlyArray<OffsetRange>): ReadonlyArray<OffsetRange> =>
  ranges.flatMap(({ baseOffset, endOffset }) =>
    endOffset > offset ? [{ baseOffset: Math.max(baseOffset, offset), endOffset }] : []
  )

const describe = ({ topic, settings }: Partition, lost: ReadonlyArray<OffsetRange>): string => {
  if (lost.length === 0) return `${DAMAGED} No record is lost.`
  const count = lost.reduce((sum, { baseOffset, endOffset }) => sum + endOffset - baseOffset, 0)
  const ranges = lost.slice(0, RANGES_SHOWN_MAX).map(({ baseOffset, endOffset }) => `${baseOffset} to ${endOffset - 1}`)
  const more = lost.length > ranges.length ? `, and ${lost.length - ranges.length} more ranges` : ""
  const consequence = CONSEQUENCES.get(topic) ?? (settings.compacts ? `${COMPACTED} ${TRANSACTIONS}` : TRANSACTIONS)
  return (
    `${DAMAGED} The records at offsets ${ranges.join(", ")}${more} are lost (${count} in total). All other ` +
    `records keep their offsets. ${consequence}`
  )
}

/**
 * Describes the repair, and performs it if `execute` is set. Returns undefined if the partition has nothing to repair,
 * or has other replicas, which may still have the damaged batches.
 */
export const repairLastReplica = Effect.fnUntraced(
  function* (partition: Partition, execute: boolean) {
    const { store } = partition
    if (!partition.isOnlyReplica || store.failure?.kind === "broken") return undefined
    const damage = yield* findDamage(store)
    const tierEnd = partition.tier?.endOffset ?? 0
    if (damage.files.length === 0 && store.failure?.kind !== "damaged") return undefined
    const message = describe(partition, rangesFrom(tierEnd, damage.lost))
    if (execute) {
      // Empty batches must not hide records that the archive has.
      const isInTier = damage.lost.some(({ baseOffset }) => baseOffset < tierEnd)
      if (isInTier) yield* Effect.mapError(partition.deleteRecords(tierEnd), () => ({ message: NOT_TRIMMED }))
      yield* giveUpDamage(store, isInTier ? yield* findDamage(store) : damage)
      yield* Effect.logWarning(
        `Partition ${partition.topic}-${partition.partition} was repaired on request. ${message}`
      )
    }
    return { errorCode: ErrorCode.NONE, message } satisfies Rejection
  },
  Effect.catch(({ message }) =>
    Effect.succeed<Rejection>({ errorCode: ErrorCode.KAFKA_STORAGE_ERROR, message: `The repair failed. ${message}` })
  )
)
