/**
 * The partitions that a leader rejects, for example because it cannot reach the group's coordinator. An error ends a fetch's
 * wait, so each of them is left out for a while, and the others continue at full speed.
 */
import type { SharePartitionId } from "@chronik-effect/core/share/StateCommands.ts"
import { backoffMs } from "../connection/Retry.ts"

/** A leader may reject a partition only while it has something to store, so one good response does not end a stop. */
const FORGET_AFTER_MS = 60_000

interface Stop {
  /** The number of consecutive fetches that have failed. */
  failures: number
  failedAtMs: number
  /** The error codes that the caller has been told. */
  readonly reported: Set<number>
}

const keyOf = ({ topicId, partition }: SharePartitionId): string => `${topicId}:${partition}`

export class StoppedPartitions {
  readonly #stops = new Map<string, Stop>()

  /** Returns the codes that were reported during this stop, for the caller to add to. */
  failed(at: SharePartitionId, nowMs: number): Set<number> {
    const stop = this.#stops.getOrInsert(keyOf(at), { failures: 0, failedAtMs: nowMs, reported: new Set() })
    stop.failures++
    stop.failedAtMs = nowMs
    return stop.reported
  }

  succeeded(at: SharePartitionId, nowMs: number, hasDelivered: boolean): void {
    const stop = this.#stops.get(keyOf(at))
    if (stop === undefined) return
    stop.failures = 0
    if (hasDelivered || nowMs >= stop.failedAtMs + FORGET_AFTER_MS) this.#stops.delete(keyOf(at))
  }

  get isEmpty(): boolean {
    return this.#stops.size === 0
  }

  /** Returns when to fetch a partition again, or undefined if its last fetch has succeeded. */
  retryAtMs(at: SharePartitionId): number | undefined {
    const stop = this.isEmpty ? undefined : this.#stops.get(keyOf(at))
    return stop === undefined || stop.failures === 0 ? undefined : stop.failedAtMs + backoffMs(stop.failures - 1)
  }
}
