/** Claims and writes delivery state at a group's coordinator. */
import { assert } from "@chronik-effect/core/base/Assert.ts"
import { type ShareGroupSettings, shareGroupSettings } from "@chronik-effect/core/config/ShareGroupSettings.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import {
  type DeliveryState,
  decodeDeliveryState,
  encodeDeliveryState,
  NO_OFFSET,
  truncatedTo
} from "@chronik-effect/core/share/DeliveryState.ts"
import type { LedPartition } from "@chronik-effect/core/share/LedPartition.ts"
import type { Claim } from "@chronik-effect/core/share/ShareWork.ts"
import type { WriteShareState } from "@chronik-effect/core/share/StateCommands.ts"
import { Clock, Effect } from "effect"
import { searchLog } from "../replication/LogSearch.ts"
import type { PartitionLog } from "./PartitionLog.ts"
import type { ShareServices } from "./ShareServices.ts"

/** How long a write is retried. It outlasts a coordinator's failover, and two in a row fit a client's timeout. */
const WRITE_TIMEOUT_MS = 12_000
const RETRY_MS = 50
const METADATA_WAIT_MS = 1_000
/** The group's other claims wait for a search in the archive. */
const TIER_WAIT_MS = 10_000
/** State shares a connection with Raft's messages, so a large write is sent in parts. */
const CALL_BYTES_MAX = 512 * 1024
const STATE_OVERHEAD_BYTES = 64

type States = WriteShareState["partitions"]

/** Returns one error code per state. It does not wait for a coordinator that is known to be out of reach. */
export const writeStates: (
  services: ShareServices,
  groupId: string,
  states: States
) => Effect.Effect<ReadonlyArray<ErrorCode>> = Effect.fnUntraced(function* (services, groupId, states) {
  const deadline = services.now() + WRITE_TIMEOUT_MS
  const errorCodes: Array<ErrorCode> = []
  while (errorCodes.length < states.length) {
    let end = errorCodes.length
    for (let bytes = 0; end < states.length && bytes < CALL_BYTES_MAX; end++)
      bytes += states[end]!.state.length + STATE_OVERHEAD_BYTES
    const partitions = states.slice(errorCodes.length, end)
    const reply = yield* services.callCoordinator({ _tag: "WriteShareState", groupId, partitions })
    if (reply.partitions.length === partitions.length)
      errorCodes.push(...reply.partitions.map(({ errorCode }) => errorCode))
    else if (services.now() < deadline && services.outageOf(groupId) === undefined) yield* Effect.sleep(RETRY_MS)
    else return states.map((_, at) => errorCodes[at] ?? (reply.errorCode || ErrorCode.UNKNOWN_SERVER_ERROR))
  }
  assert(errorCodes.length === states.length, "a write must have one result per state")
  return errorCodes
})

/** Claims the partitions. A start that has to be chosen is committed at once, so that no other leader chooses again. */
export const claimStates: (
  services: ShareServices,
  groupId: string,
  settings: ShareGroupSettings,
  all: ReadonlyArray<LedPartition<PartitionLog>>
) => Effect.Effect<ReadonlyArray<Claim | ErrorCode>> = Effect.fnUntraced(function* (services, groupId, settings, all) {
  const owner = services.uuid()
  const partitions = all.map(({ topicId, partition, log }) => ({ topicId, partition, leaderEpoch: log.leaderEpoch }))
  const latest = all.map(({ log }) => log.endOffset(settings.readsCommitted))
  const reply = yield* services.callCoordinator({ _tag: "ClaimShareState", groupId, owner, partitions })
  if (reply.errorCode !== ErrorCode.NONE) return all.map(() => reply.errorCode)
  assert(reply.partitions.length === all.length, "a claim must have one result per partition")
  const claimAt = Effect.fnUntraced(function* ({ topicId, partition, log }: LedPartition<PartitionLog>, at: number) {
    const { errorCode, state: bytes } = reply.partitions[at]!
    if (errorCode !== ErrorCode.NONE) return errorCode
    if (!log.isCurrent) return ErrorCode.FENCED_LEADER_EPOCH
    const stored = decodeDeliveryState(bytes)
    const nextOffset =
      stored.nextOffset === NO_OFFSET ? yield* startOf(services, groupId, log, latest[at]!) : stored.nextOffset
    if (nextOffset === NO_OFFSET) return ErrorCode.OFFSET_NOT_AVAILABLE
    const skips = stored.nextOffset === NO_OFFSET && nextOffset > log.startOffset
    const state: DeliveryState = truncatedTo(
      { ...stored, nextOffset, skippedTo: skips ? nextOffset : stored.skippedTo, leaderEpoch: log.leaderEpoch },
      log.endOfEpoch(stored.leaderEpoch)
    )
    assert(state.nextOffset <= log.endOffset(false), "a claimed state must not reach beyond the high watermark")
    if (state.nextOffset === stored.nextOffset) return { owner, sequence: 0, state }
    const first = { topicId, partition, owner, sequence: 1, state: encodeDeliveryState(state) }
    const [written] = yield* writeStates(services, groupId, [first])
    return written === ErrorCode.NONE ? { owner, sequence: 1, state } : written!
  })
  return yield* Effect.forEach(all, claimAt, { concurrency: "unbounded" })
})

/** Returns where a group starts in a partition that it has never fetched, or `NO_OFFSET` if that cannot be decided now. */
const startOf = Effect.fnUntraced(function* (
  { metadata, tiers, now }: ShareServices,
  groupId: string,
  log: PartitionLog,
  latest: number
) {
  // The choice is final, and a client may have just set the group's config through another node.
  if (metadata.shared !== undefined && !(yield* metadata.shared.awaitCurrent(METADATA_WAIT_MS))) return NO_OFFSET
  const { offsetReset } = shareGroupSettings(metadata.image().groupConfig(groupId), metadata.brokerConfig())
  if (typeof offsetReset === "string") return offsetReset === "latest" ? latest : log.startOffset
  const timestamp = Math.max(0, (yield* Clock.currentTimeMillis) - offsetReset)
  const deadline = now() + TIER_WAIT_MS
  return yield* searchLog(tiers, log.source, { timestamp, endOffset: latest, leftMs: () => deadline - now() }).pipe(
    Effect.map((hit) => hit?.offset ?? latest),
    Effect.catch(({ _tag, message }) => {
      // The tier's reader logs the store's failures.
      const report = _tag === "TierUnavailable" ? Effect.logDebug : Effect.logError
      return Effect.as(report(`A timestamp lookup in ${log.source.name} failed: ${message}`), NO_OFFSET)
    })
  )
})
