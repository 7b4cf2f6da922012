/** Finds the job queues of the source, so that the selection also covers companion topics that are created later. */

import { askingFirst } from "@chronik-effect/client/admin/AskingFirst.ts"
import { topicUnlessHidden } from "@chronik-effect/client/admin/QuietCalls.ts"
import type { ClientError } from "@chronik-effect/client/connection/ClientError.ts"
import type { KafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { ifOffered } from "@chronik-effect/client/connection/Refusal.ts"
import { companionsOf, type Subscription } from "@chronik-effect/client/jobs/Companions.ts"
import { mirrorPhase } from "@chronik-effect/core/config/MirrorSource.ts"
import { IMPORT_SOURCE } from "@chronik-effect/core/config/TopicConfig.ts"
import { hasRole, WAIT_PREFIX } from "@chronik-effect/core/model/TopicRoles.ts"
import { toAny } from "@chronik-effect/core/protocol/codec/Destination.ts"
import { ShareFetchApi } from "@chronik-effect/core/protocol/messages/78_ShareFetch.ts"
import * as Effect from "effect/Effect"
import { DEAD_LETTER_TOPIC, ownConfigs } from "../../backup/ShareGroupConfigs.ts"
import { readConfigs } from "../../import/TopicRequests.ts"
import { type Group, isShare, listAt, PIPELINED, withOffsets } from "../groups/GroupList.ts"
import { reviewing } from "../state/Entries.ts"
import type { Findings, Follower, Mirror } from "../state/Mirror.ts"
import { mirrorText, named } from "../state/MirrorReason.ts"
import { movedId } from "../state/State.ts"
import { type Queues, selects, splitQueues, type TopicFlags } from "./QueueChoice.ts"

type Clusters = Pick<Mirror, "source" | "target" | "state">

const subscriptionsOf = (
  source: KafkaClient,
  { groupId: group, offsets }: Group
): Effect.Effect<ReadonlyArray<Subscription>, ClientError> =>
  Effect.map(ifOffered(askingFirst(ownConfigs(source, group))), (configs) =>
    Array.from(new Set(offsets.map(({ topic }) => topic)), (topic) => ({
      group,
      topic,
      deadLetterTopic: configs?.[DEAD_LETTER_TOPIC]?.trim()
    }))
  )

export class QueueSurvey {
  readonly #clusters: Clusters
  readonly #flags: TopicFlags
  /** By group. They outlast a coordinator's outage. */
  readonly #subscriptions = new Map<string, ReadonlyArray<Subscription>>()
  #queues: Queues
  #topics: ReadonlyArray<string> = []
  #groups: ReadonlySet<string> = new Set()
  /** The companions that exist, and their job topics. */
  #related: ReadonlySet<string> = new Set()

  constructor(clusters: Clusters, flags: TopicFlags) {
    this.#clusters = clusters
    this.#flags = flags
    const isMoved = (name: string): boolean => movedId(clusters.state, name) !== undefined
    this.#queues = { owners: new Map(), hasCopy: isMoved, isMoved }
  }

  readonly wantsTopic: Mirror["wantsTopic"] = (name, isMirrored) => selects(this.#flags, this.#queues, name, isMirrored)

  readonly holdsJobs = (name: string): boolean => this.#related.has(name) && !hasRole(name, "wait", "redrive")

  /** They need not exist, or be visible. */
  get companions(): ReadonlyArray<string> {
    return [...this.#queues.owners.keys()]
  }

  readonly refresh: Effect.Effect<void, ClientError> = Effect.gen({ self: this }, function* () {
    const { source, target } = this.#clusters
    // Without share groups, there is no queue.
    if (yield* source.at(toAny(), (at) => Effect.succeed(typeof at.versionOf(ShareFetchApi) !== "number"))) return
    const { results, failures } = yield* source.atResponding(listAt)
    const listed = results.flat()
    const shares = yield* withOffsets(source, listed.filter(isShare))
    const found = yield* Effect.forEach(shares, (group) => subscriptionsOf(source, group), PIPELINED)
    if (failures.length === 0) this.#subscriptions.clear()
    for (const [at, { groupId }] of shares.entries()) this.#subscriptions.set(groupId, found[at]!)
    const { topics } = yield* source.retry(() => source.metadata(null))
    const names = topics.flatMap(({ name, isInternal }) => (name === null || isInternal ? [] : [name]))
    const owners = companionsOf(names, [...this.#subscriptions.values()].flat())
    const related = new Set(names.filter((name) => owners.has(name)).flatMap((name) => [name, ...owners.get(name)!]))
    const here = related.size === 0 ? [] : (yield* target.retry(() => target.metadata(null))).topics
    const present = here.flatMap(({ name }) => (name !== null && related.has(name) ? [name] : []))
    const marks = yield* readConfigs(target, present, [IMPORT_SOURCE])
    const { isMoved } = this.#queues
    const hasCopy = (name: string): boolean => {
      const configs = marks(name)
      return isMoved(name) || (typeof configs !== "string" && !!mirrorPhase(configs.own[IMPORT_SOURCE] ?? ""))
    }
    this.#queues = { owners, hasCopy, isMoved }
    this.#topics = names
    this.#related = related
    this.#groups = new Set(listed.map(({ groupId }) => groupId))
  })

  /** A broker denies a topic whether or not it exists. Only a group of movers proves that a wait topic does. */
  readonly #hidden: Effect.Effect<Findings, ClientError> = Effect.gen({ self: this }, function* () {
    const { source } = this.#clusters
    const visible = new Set(this.#topics)
    const asked = this.companions.filter((name) => !visible.has(name) && this.wantsTopic(name, false))
    const found = yield* Effect.forEach(asked, (name) => topicUnlessHidden(source, name), PIPELINED)
    const denied = asked.filter((_, at) => found[at] === undefined)
    const exists = (name: string): boolean => name.startsWith(WAIT_PREFIX) && this.#groups.has(name)
    return {
      problems: named("queue-topics-hidden", denied.filter(exists)),
      unknowns: named(
        "queue-topics-denied",
        denied.filter((name) => !exists(name))
      )
    }
  })

  /** Only a cutover fails for a queue. A running mirror does not ask for hidden topics, because a broker logs each denial. */
  follower(mirror: Mirror, isCutover: boolean): Follower {
    return reviewing(mirror, (topics) =>
      Effect.gen({ self: this }, function* () {
        if (topics !== undefined) yield* this.refresh
        const split = splitQueues(this.#flags, this.#queues, this.#topics, [...this.#subscriptions.values()].flat())
        const all = topics === undefined || isCutover ? [split, yield* this.#hidden] : [split]
        const [problems, unknowns] = [all.flatMap((one) => one.problems), all.flatMap((one) => one.unknowns)]
        return isCutover ? { problems, unknowns } : { differences: problems.map(mirrorText), unknowns }
      })
    )
  }
}
