/** Observes this node's groups for the displays: it reports their rebalances and losses as events, and keeps the triggers. */

import { printable, shortened } from "@chronik-effect/core/base/Printable.ts"
import { IMPORT_SOURCE } from "@chronik-effect/core/config/TopicConfig.ts"
import type { GroupCommand, GroupResult } from "@chronik-effect/core/group/model/Commands.ts"
import type { GroupObserver, Recommit } from "@chronik-effect/core/group/model/GroupObserver.ts"
import type { GroupRecord } from "@chronik-effect/core/group/model/GroupRecord.ts"
import { type Rebalance, Rebalances } from "@chronik-effect/core/group/model/Rebalances.ts"
import { continues, mayPass, moveBetween } from "@chronik-effect/core/group/model/UnreadLoss.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { plural } from "@chronik-effect/core/text/Plural.ts"
import { type Effect, Latch } from "effect"
import { monotonicMicros } from "../io/process/EventLoopTick.ts"
import type { MetadataStore } from "../metadata/MetadataStore.ts"
import type { EventLog } from "../observe/EventLog.ts"
import type { Partitions } from "../replication/Partitions.ts"
import type { MachineWatcher } from "./CoordinatorKind.ts"

const UNCHECKED_MAX = 20_000

const nowMs = (): number => monotonicMicros() / 1_000

/** The commits for which only another node knows the start of the log. Beyond `UNCHECKED_MAX`, they are not counted. */
export class UncheckedCommits {
  #commits: Array<Recommit> = []
  readonly #hasSome = Latch.makeUnsafe(false)
  readonly await: Effect.Effect<void> = this.#hasSome.await

  add({ before, after, ...place }: Recommit): void {
    if (this.#commits.length >= UNCHECKED_MAX) return
    // The queue must not retain a client's metadata.
    this.#commits.push({ ...place, before: { ...before, metadata: "" }, after: { ...after, metadata: "" } })
    this.#hasSome.openUnsafe()
  }

  takeAll(): ReadonlyArray<Recommit> {
    this.#hasSome.closeUnsafe()
    return this.#commits.splice(0)
  }

  putBack(older: ReadonlyArray<Recommit>): void {
    this.#commits = older.concat(this.#commits).slice(0, UNCHECKED_MAX)
    if (older.length > 0) this.#hasSome.openUnsafe()
  }
}

interface Parts {
  readonly nodeId: number
  readonly metadata: MetadataStore["Service"]
  readonly partitions: Partitions["Service"]
  readonly events: EventLog
}

export class GroupNews implements GroupObserver {
  readonly unchecked = new UncheckedCommits()
  readonly rebalances = new Rebalances()
  readonly #parts: Parts
  /** By group and topic, the records that were lost in this round. */
  readonly #lost = new Map<string, Map<string, number>>()

  constructor(parts: Parts) {
    this.#parts = parts
  }

  readonly startOf: GroupObserver["startOf"] = (topic, partition) => {
    const { nodeId, metadata, partitions } = this.#parts
    const log = partitions.find(topic, partition)
    if (log === undefined) return undefined
    // The start of a replica that has fallen behind is out of date.
    if (!log.leads && !metadata.image().topic(topic)?.partitions[partition]?.isr.includes(nodeId)) return undefined
    const start = log.logStartOffset
    return { start, hasTransactions: start > 0 && !log.store.producers.transactions.isEmpty }
  }

  readonly recommitted: GroupObserver["recommitted"] = (commit) => {
    const { topic, partition, before, after } = commit
    if (!continues(before, after)) return
    this.lost(commit, (after.loss?.records ?? 0) - (before.loss?.records ?? 0))
    if (!mayPass(moveBetween(before, after)) || this.startOf(topic, partition) !== undefined) return
    // The offsets in a mirrored topic are copies.
    if (!this.#parts.metadata.image().topic(topic)?.configs.get(IMPORT_SOURCE)) this.unchecked.add(commit)
  }

  readonly triggered: GroupObserver["triggered"] = (groupId, epoch, trigger) =>
    this.rebalances.trigger(groupId, epoch, trigger, nowMs())

  readonly watcher: MachineWatcher<GroupCommand> = {
    decided: () => {},
    roundEnded: () => this.#reportLosses(),
    discarded: () => {}
  }

  lost({ groupId, topic }: Recommit, records: number): void {
    if (records <= 0) return
    const topics = this.#lost.getOrInsertComputed(groupId, () => new Map())
    topics.set(topic, (topics.get(topic) ?? 0) + records)
  }

  /** Adds one event per group and topic, however many partitions a round's commits cover. */
  #reportLosses(): void {
    if (this.#lost.size === 0) return
    for (const [groupId, topics] of this.#lost) {
      const group = shortened(groupId)
      for (const [topic, records] of topics) {
        const text = `Group ${printable(group)} lost up to ${plural(records, "record")} of ${topic} that retention or DeleteRecords removed unread.`
        this.#parts.events.add("records-lost", text, { group, topic })
      }
    }
    this.#lost.clear()
  }

  deleted(groupId: string, result: GroupResult): void {
    if (result._tag === "DeleteGroup" && result.errorCode === ErrorCode.NONE) this.rebalances.forget(groupId)
  }

  rebalancesOf(groupId: string): ReadonlyArray<Rebalance> {
    return this.rebalances.of(groupId, nowMs())
  }

  /** A classic group writes its record when the assignment is complete, and the others when they compute a new target. */
  committed({ _tag, groupId, value }: GroupRecord): void {
    if (value === null) return
    const report = (cause: string, outcome: string): void => {
      const group = shortened(groupId)
      const text = `Group ${printable(group)} rebalanced${cause && `, because ${cause}`}: ${outcome}.`
      this.#parts.events.add("rebalanced", text, { group })
    }
    if (_tag === "GroupMetadata") {
      const { generation, members } = value
      const cause = this.rebalances.end(groupId, generation, nowMs())
      if (members.length > 0) report(cause, `generation ${generation}, ${plural(members.length, "member")}`)
    } else if (_tag === "ConsumerGroupTargetAssignmentMetadata" || _tag === "ShareTargetEpoch")
      report(this.rebalances.end(groupId, value.assignmentEpoch, nowMs()), `epoch ${value.assignmentEpoch}`)
  }
}
