/** `group()`: the members and the progress of one consumer group or share group. */

import { byCount, type Deliveries } from "@chronik-effect/core/admin/Deliveries.ts"
import { type Checks, checkArgument, fields, integer, text } from "@chronik-effect/core/base/Arguments.ts"
import { evictMembers } from "../harness/Eviction.ts"
import type { Harness } from "../harness/Harness.ts"
import { callClient } from "../harness/KitClient.ts"
import { commitBeyondEnd } from "../operations/GroupMistakes.ts"
import { requireGroup, totalDeliveries, totalLag } from "../operations/Groups.ts"
import { waitForDeliveries, waitUntilCaughtUp, waitUntilReady, waitUntilRebalancing } from "../operations/GroupWaits.ts"
import { redeliver } from "../operations/Redelivery.ts"
import { dueDelayedJobs, pendingRetries } from "../operations/Retries.ts"
import { duration } from "../rules/Duration.ts"
import { kitCall, timeoutMsOf } from "./Calls.ts"
import type { WaitOptions } from "./Duration.ts"
import { warn } from "./Warnings.ts"

export type { Deliveries }

export interface ReadyOptions extends WaitOptions {
  /** The exact number of members. Default: one or more. */
  readonly members?: number
}

export interface CaughtUpOptions extends WaitOptions {
  /** Waits only for this topic, which the group must read. Default: all of the group's topics. */
  readonly topic?: string
}

export interface RedeliverOptions extends WaitOptions {
  /** Default: all of the group's topics. */
  readonly topic?: string
  /** Default: all partitions. */
  readonly partition?: number
  /** The first record to deliver again. The later ones of its partition follow. Default: each partition's last record. */
  readonly offset?: number
}

export interface RedeliveredRecord {
  readonly topic: string
  readonly partition: number
  readonly offset: number
}

export interface GroupMember {
  readonly memberId: string
  readonly clientId: string
  /** The `group.instance.id` of a static member. */
  readonly instanceId: string | null
  readonly assignment: ReadonlyArray<{ readonly topic: string; readonly partition: number }>
}

export interface GroupPartition {
  readonly topic: string
  readonly partition: number
  /** The member that owns the partition. In a share group, it is one of the members that share it. */
  readonly memberId: string | null
  /** For a share group, the start offset. */
  readonly committed: number | null
  /** The high watermark. */
  readonly end: number
  /** The number of records that the group has yet to process and commit. */
  readonly lag: number
  /** Present for a share group. */
  readonly deliveries?: Deliveries
}

export interface GroupDescription {
  readonly id: string
  readonly type: "classic" | "consumer" | "share"
  /** `"consumer"` if the broker assigns the partitions, as it also does in a share group. */
  readonly protocol: "classic" | "consumer"
  /** Kafka's name of the state, such as `"Stable"`, `"Empty"` or `"PreparingRebalance"`. */
  readonly state: string
  readonly members: ReadonlyArray<GroupMember>
  /** All partitions of the topics that the group subscribes to, is assigned or has committed offsets for. */
  readonly partitions: ReadonlyArray<GroupPartition>
}

/** A view of one consumer group or share group. The group need not exist yet. */
export interface Group {
  readonly id: string
  /**
   * Waits until the group is stable, and its members have fetched each of their partitions. A record that is produced
   * after that reaches even a consumer that starts at the latest offset.
   */
  readonly waitUntilReady: (options?: ReadyOptions) => Promise<void>
  /**
   * Waits until the group exists, is not rebalancing, and has a lag of 0 and no pending dead letters. A group is not
   * caught up if it has committed beyond the end of a partition, or has probably skipped the test's records by mistake.
   * Jobs that wait for a retry count as lag. Until the test advances the clock, this wait skips their backoff.
   * A delayed job counts only once it is due.
   */
  readonly waitUntilCaughtUp: (options?: CaughtUpOptions) => Promise<void>
  /** Waits until the group is rebalancing. Keep a member busy or hold its JoinGroup, or the rebalance may end unseen. */
  readonly waitUntilRebalancing: (options?: WaitOptions) => Promise<void>
  /**
   * Returns the number of records that the group has yet to process and commit. Rejects if it does not exist, or has
   * committed beyond the end of a partition.
   */
  readonly lag: () => Promise<number>
  /** Returns a share group's records in flight, redeliveries and dead letters. Rejects for any other group. */
  readonly deliveries: () => Promise<Deliveries>
  /** Waits until a share group has exactly these counts, such as `{ inFlight: 1 }`. */
  readonly waitForDeliveries: (counts: Partial<Deliveries>, options?: WaitOptions) => Promise<void>
  /** Returns the state, the members and the offsets. Rejects if the group does not exist. */
  readonly describe: () => Promise<GroupDescription>
  /**
   * Removes the members with this client id, member id or instance id, or else all members, as a session timeout would.
   * Returns their member ids.
   */
  readonly evict: (member?: string) => Promise<Array<string>>
  /**
   * Makes a running consumer get records again, as after a crash before its commit. Waits until the group has caught
   * up, and then until it has fetched and committed them again. Returns the first such record of each partition.
   * `timeout` limits each of the two waits. Its default is at least 15 seconds, which covers a client's default timers.
   */
  readonly redeliver: (options?: RedeliverOptions) => Promise<Array<RedeliveredRecord>>
}

const WAIT: Checks<Omit<WaitOptions, "signal">> = { timeout: duration }
const READY: Checks<Omit<ReadyOptions, "signal">> = { members: integer(1), ...WAIT }
const REDELIVER: Checks<Omit<RedeliverOptions, "signal">> = {
  topic: text,
  partition: integer(0),
  offset: integer(0),
  ...WAIT
}

/** Waits until the group has caught up. Prints and returns the warnings. */
export async function caughtUp(harness: Harness, id: string, options: CaughtUpOptions): Promise<ReadonlyArray<string>> {
  checkArgument("waitUntilCaughtUp()", "options", options, fields({ topic: text, ...WAIT }))
  const warning = await waitUntilCaughtUp(harness, id, options.topic, timeoutMsOf(options))
  if (warning === undefined) return []
  warn("waitUntilCaughtUp()", warning)
  return [warning]
}

export function groupOf(harness: Harness, id: string): Group {
  checkArgument("group()", "id", id, text)
  return {
    id,
    waitUntilReady: kitCall(harness, (options = {}) => {
      checkArgument("waitUntilReady()", "options", options, fields(READY))
      return waitUntilReady(harness, id, options.members, timeoutMsOf(options))
    }),
    waitUntilCaughtUp: kitCall(harness, async (options = {}) => void (await caughtUp(harness, id, options))),
    waitUntilRebalancing: kitCall(harness, (options = {}) => {
      checkArgument("waitUntilRebalancing()", "options", options, fields(WAIT))
      return waitUntilRebalancing(harness, id, timeoutMsOf(options))
    }),
    evict: kitCall(harness, (member) => {
      if (member !== undefined) checkArgument("evict()", "member", member, text)
      return evictMembers(harness, id, member)
    }),
    redeliver: kitCall(harness, (options = {}) => {
      checkArgument("redeliver()", "options", options, fields(REDELIVER))
      return redeliver(harness, id, options, timeoutMsOf(options))
    }),
    lag: kitCall(harness, async () => {
      const view = await requireGroup(harness, id)
      const beyond = commitBeyondEnd(view)
      if (beyond !== undefined) throw new Error(beyond)
      const due = await callClient(harness, (client) => dueDelayedJobs(client, view))
      return totalLag(view) + due + (await callClient(harness, (client) => pendingRetries(client, view)))
    }),
    deliveries: kitCall(harness, async () => totalDeliveries(await requireGroup(harness, id))),
    waitForDeliveries: kitCall(harness, (counts, options = {}) => {
      checkArgument("waitForDeliveries()", "counts", counts, fields(byCount(() => integer(0))))
      checkArgument("waitForDeliveries()", "options", options, fields(WAIT))
      return waitForDeliveries(harness, id, counts, timeoutMsOf(options))
    }),
    describe: kitCall(harness, async () => {
      const { group, positions } = await requireGroup(harness, id)
      const members = group.members.map(({ clientHost: _clientHost, ...member }) => member)
      const protocol = group.type === "classic" ? "classic" : "consumer"
      return { id, type: group.type, protocol, state: group.state, members, partitions: positions }
    })
  }
}
