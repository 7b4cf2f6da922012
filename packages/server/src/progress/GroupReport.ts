/**
 * What the metrics and `doctor` need to know of all groups of this node.
 *
 * **Bounds** A report takes one group at a time, and each of its lists has a limit. Callers that overlap share one.
 */
import type { Deliveries } from "@chronik-effect/core/admin/Deliveries.ts"
import { Top } from "@chronik-effect/core/base/Top.ts"
import { type Cause, isCondition } from "@chronik-effect/core/conditions/GroupConditions.ts"
import type { TopicLag } from "@chronik-effect/core/group/TopicLags.ts"
import { Clock, Effect, Semaphore } from "effect"
import { GroupCoordinator } from "../coordinator/GroupCoordinator.ts"
import { PAIRS_MAX, type Pair, Ranking } from "./GroupPairs.ts"
import { type GroupSurvey, makeGroupSurvey, type TopicSurvey } from "./GroupSurvey.ts"

/** For this long after its last commit, a group without members does not count as abandoned. */
const RECENT_MS = 3_600_000
/** A response has about 300 bytes for each. A long group id counts as further causes. */
const CAUSES_MAX = 20_000
const ID_LENGTH_PER_CAUSE = 128
/** The lag as time is measured in this many partitions of groups with members, and of groups without. */
const TIMED_MAX = { members: 20_000, others: 10_000 }

export interface LaggingPair extends Pair, Pick<TopicLag, "lag" | "passed" | "states"> {
  /** The deleted offsets that the group has yet to pass. */
  readonly deleted: number
  /** The number of partitions that `lag` leaves out. */
  readonly unknown: number
}

/** A recent loss counts before a large one, so that the alert sees it. */
type OvertakenPair = LaggingPair & { readonly isRecent: boolean }

export interface SharePair extends Pair, Pick<TopicLag, "lag"> {
  readonly deliveries: Deliveries
  /** The number of the group's topics. */
  readonly topics: number
}

export interface TimedPair extends Pair, Pick<TopicLag, "lag" | "offsets"> {}

const byLag = (a: Pick<TopicLag, "lag">, b: Pick<TopicLag, "lag">): number => (b.lag ?? 0) - (a.lag ?? 0)

const byUse = (a: TimedPair, b: TimedPair): number =>
  Number(a.activity === "abandoned") - Number(b.activity === "abandoned") || byLag(a, b)

const hasLosses = ({ discarded, deleted = 0 }: Deliveries): boolean => discarded + deleted > 0

/** Pending dead letters and lost records count before the lag, so that the alerts see them. */
const byUrgency = (a: SharePair, b: SharePair): number =>
  b.deliveries.deadLettersPending - a.deliveries.deadLettersPending ||
  Number(hasLosses(b.deliveries)) - Number(hasLosses(a.deliveries)) ||
  byLag(a, b)

/** Old conditions must not hide a new one. */
const byNews = (a: Cause, b: Cause): number =>
  Number(isCondition(b)) - Number(isCondition(a)) || (isCondition(a) ? a.forMs - b.forMs : b.forMs - a.forMs)

export class GroupReport {
  readonly #nowMs: number
  /** The number of groups in each of Kafka's states. */
  readonly groupStates = new Map<string, number>()
  readonly pairs = new Ranking<LaggingPair>(byLag)
  /** The pairs whose lag is known in some partition. */
  readonly lags = new Ranking<LaggingPair>(byLag)
  readonly partial = new Ranking<LaggingPair>((a, b) => b.unknown - a.unknown)
  readonly losing = new Ranking<LaggingPair>((a, b) => b.deleted - a.deleted)
  readonly overtaken = new Ranking<OvertakenPair>(
    (a, b) => Number(b.isRecent) - Number(a.isRecent) || b.passed - a.passed
  )
  readonly shares = new Ranking<SharePair>(byUrgency)
  /** The share groups that have a topic or were not surveyed, and those that were not surveyed. */
  shareGroups = 0
  unsurveyed = 0
  /** The first share groups with dead letters that may be merely on their way. */
  readonly mayHavePendingLetters = new Set<string>()
  readonly timed = {
    members: new Top<TimedPair>(TIMED_MAX.members, byUse, ({ offsets }) => offsets.length),
    others: new Top<TimedPair>(TIMED_MAX.others, byUse, ({ offsets }) => offsets.length)
  }
  /** The first causes of each code, and the first of all. A flood of one code thus hides no other. */
  readonly causesByCode = new Map<string, Top<Cause>>()
  readonly causes = new Top<Cause>(
    CAUSES_MAX,
    byNews,
    ({ reason }) => 1 + Math.floor(reason.group.length / ID_LENGTH_PER_CAUSE)
  )
  /** Whether the groups of a `__consumer_offsets` partition could not be read. */
  isPartial = false

  constructor(nowMs: number) {
    this.#nowMs = nowMs
  }

  add(group: GroupSurvey): void {
    const { groupState, groupType, topics } = group
    if (groupState !== "Dead") this.groupStates.set(groupState, (this.groupStates.get(groupState) ?? 0) + 1)
    if (groupType === "share" && topics?.length !== 0) this.shareGroups++
    if (topics === undefined) this.unsurveyed++
    for (const survey of topics ?? []) {
      this.#addPair(group, survey)
      for (const cause of survey.causes) {
        const alike = this.causesByCode.getOrInsertComputed(cause.reason._tag, () => new Top(PAIRS_MAX, byNews))
        alike.add(cause)
        this.causes.add(cause)
      }
    }
  }

  #activityOf(members: number, { sums, deliveries }: TopicSurvey): Pair["activity"] {
    if (members > 0) return "members"
    if (deliveries === undefined) return this.#nowMs - sums.committedAtMs < RECENT_MS ? "recent" : "abandoned"
    // A share group has no time of a commit. It counts as recent if an alert must see it.
    return deliveries.deadLettersPending > 0 || hasLosses(deliveries) ? "recent" : "abandoned"
  }

  #addPair({ groupId: group, members, topics }: GroupSurvey, survey: TopicSurvey): void {
    const { sums, omitted, causes, deliveries } = survey
    const { topic, lag, passed, states, offsets } = sums
    const deleted = sums.deleted - passed
    const activity = this.#activityOf(members, survey)
    const pair: LaggingPair = { group, topic, activity, lag, deleted, passed, states, unknown: sums.unknown + omitted }
    this.pairs.add(pair)
    if (lag !== undefined) this.lags.add(pair)
    if (pair.unknown > 0) this.partial.add(pair)
    this.timed[members > 0 ? "members" : "others"].add({ group, topic, activity, lag, offsets })
    if (deliveries === undefined) {
      if (deleted > 0) this.losing.add(pair)
      if (passed > 0) this.overtaken.add({ ...pair, isRecent: sums.lossCauses.length > 0 })
      return
    }
    this.shares.add({ group, topic, activity, lag, deliveries, topics: topics!.length })
    const isUnsure =
      deliveries.deadLettersPending > 0 && !causes.some(({ reason }) => reason._tag === "dead-letters-pending")
    if (isUnsure && this.mayHavePendingLetters.size < PAIRS_MAX) this.mayHavePendingLetters.add(group)
  }
}

/** The callers that overlap. */
interface Gathering {
  readonly turn: Semaphore.Semaphore
  report?: GroupReport
}

const gatherings = { local: new WeakMap<object, Gathering>(), full: new WeakMap<object, Gathering>() }

export const makeGroupReport = Effect.gen(function* () {
  const [coordinator, survey] = [yield* GroupCoordinator, yield* makeGroupSurvey]
  const surveyAll = Effect.fnUntraced(function* (depth: keyof typeof gatherings) {
    const report = new GroupReport(yield* Clock.currentTimeMillis)
    const surveySlice = survey(depth)
    const { isPartial } = yield* coordinator.visitStandings((groups) => surveySlice(groups, (one) => report.add(one)))
    report.isPartial = isPartial
    return report
  })
  return (depth: keyof typeof gatherings): Effect.Effect<GroupReport> =>
    Effect.suspend(() => {
      const gathering = gatherings[depth].getOrInsertComputed(coordinator, () => ({ turn: Semaphore.makeUnsafe(1) }))
      // If the caller that surveys is interrupted, the next one takes over.
      const take = Effect.suspend(() =>
        gathering.report
          ? Effect.succeed(gathering.report)
          : Effect.map(surveyAll(depth), (report) => {
              gatherings[depth].delete(coordinator)
              gathering.report = report
              return report
            })
      )
      return gathering.turn.withPermit(take)
    })
})
