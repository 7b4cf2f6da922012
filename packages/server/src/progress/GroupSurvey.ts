/**
 * Gives each partition of this node's groups its lag and its state, for the metrics and for DescribeGroupStates.
 *
 * **Contract** Each partition is judged exactly once, with the best facts that arrive in time, or with none. Only a share group
 * whose progress is unknown is left out, and then as a whole.
 *
 * **Bounds** A survey holds one slice of the groups at a time. Its limits on requests and on waiting count for all
 * slices together. A partition with an in-sync replica on this node needs no request, unless the group has not
 * committed there. The other partitions of a slice take one request per leader and 2,000 partitions.
 */

import type { Place } from "@chronik-effect/client/connection/Leaders.ts"
import { type Deliveries, sumDeliveries } from "@chronik-effect/core/admin/Deliveries.ts"
import { assert } from "@chronik-effect/core/base/Assert.ts"
import type { Work } from "@chronik-effect/core/base/Work.ts"
import { type Cause, withLimit } from "@chronik-effect/core/conditions/GroupConditions.ts"
import { ownRecordWaitMs } from "@chronik-effect/core/config/GroupConfig.ts"
import type { GroupStanding, Standing } from "@chronik-effect/core/group/GroupStandings.ts"
import { judgeAll, type Sighting, type StatePosition, TopicLag } from "@chronik-effect/core/group/TopicLags.ts"
import type { MetadataImage, PartitionImage } from "@chronik-effect/core/metadata/MetadataImage.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { type LogFacts, PAUSE_MS } from "@chronik-effect/core/model/GroupPartitionState.ts"
import { forEachInSlices, inSlices, pace } from "@chronik-effect/platform/runtime/Slices.ts"
import { Clock, Duration, Effect } from "effect"
import { NodeConfig } from "../config/NodeConfig.ts"
import { MetadataStore } from "../metadata/MetadataStore.ts"
import type { ClusterPeers } from "../peer/PeerRpc.ts"
import type { Partition } from "../replication/Partition.ts"
import { Partitions } from "../replication/Partitions.ts"
import { ShareGroups } from "../share/ShareGroups.ts"
import { type SharePartitionProgress, sharePosition } from "../share/ShareProgress.ts"
import { type BacklogQuery, backlogIn, SEARCH_TIMEOUT_MS, searchBacklogs } from "./Backlogs.ts"
import { shareCauses } from "./ShareCauses.ts"

const SHARE_CONCURRENCY = 64
const SHARE_TIMEOUT_MS = 3_000
/** Once a survey has waited this long for leaders, its further slices ask none. */
const LEADERS_WAIT_MS = 3_000
/** Beyond this many, a survey asks only once more for each log, and uses its offsets. Groups with members come first. */
const REMOTE_MAX = 20_000

export interface TopicSurvey {
  readonly sums: TopicLag
  /** The number of other partitions that may have records, but in which a consumer group has no position. */
  readonly omitted: number
  readonly causes: ReadonlyArray<Cause>
  /** Present for a share group. */
  readonly deliveries?: Deliveries | undefined
}

export interface GroupSurvey extends Omit<GroupStanding, "standings" | "share"> {
  /** Undefined for a share group whose leaders were too slow. */
  readonly topics: ReadonlyArray<TopicSurvey> | undefined
  /** Empty unless the survey is `exact`. */
  readonly positions: ReadonlyArray<StatePosition>
}

/** `local` makes no request for a log. `exact` asks each leader, because a follower's offsets lag. */
export type Depth = "local" | "full" | "exact"

type Visit = (group: GroupSurvey) => void

interface Draft {
  readonly group: GroupStanding
  readonly sightings: Array<Sighting>
  shared?: ReadonlyMap<string, SharePartitionProgress>
}

interface Judging {
  readonly logs: Logs
  readonly nowMs: number
  readonly depth: Depth
  readonly image: MetadataImage
}

interface Open {
  readonly draft: Draft
  readonly standing: Standing
  readonly query: BacklogQuery
  /** The replica to search. Without one, the leader is asked. */
  readonly log: Partition | undefined
}

const keyOf = ({ topic, partition }: Place): string => `${topic} ${partition}`

function queryOf({ topic, partition, committed, moves, tenure }: Standing, depth: Depth, nowMs: number): BacklogQuery {
  const earlierMs = (committed === undefined ? tenure?.assignedMs : moves?.earlier?.atMs) ?? nowMs
  const searches = depth === "exact" || nowMs - (moves?.lastMs ?? 0) >= PAUSE_MS
  return { topic, partition, offset: committed ?? -1, earlierMs, searches }
}

/**
 * Where the facts of a log come from.
 * - `replica`: this node's replica has them now.
 * - `search`: it has them once it has read past markers and aborted records.
 * - `leader`: another node must be asked.
 * - `offsets`: the survey may not wait, so it does without a history.
 */
type Source = "replica" | "search" | "leader" | "offsets"

/** `found` is what an in-sync replica on this node knows without a read. */
function sourceOf(found: LogFacts | undefined, leads: boolean, query: BacklogQuery, depth: Depth): Source {
  const remote = depth === "local" ? "offsets" : "leader"
  if (found === undefined) return remote
  // A follower's offsets lag.
  if (!leads && depth === "exact") return remote
  // A member without a commit is judged by the fetches, and only the leader sees them all.
  if (!leads && query.offset < 0 && found.start !== found.end) return remote
  if (found.history !== undefined) return "replica"
  return depth === "local" ? "offsets" : "search"
}

function settle({ sightings, shared }: Draft, standing: Standing, found: LogFacts | undefined): void {
  const progress = shared?.get(keyOf(standing))
  sightings.push({ standing, found, position: progress && sharePosition(progress) })
}

/** Returns a function that runs work with the time that is left of `totalMs`, or skips it if none is left. */
function allowance(totalMs: number): (work: (leftMs: number) => Effect.Effect<unknown>) => Effect.Effect<void> {
  let leftMs = totalMs
  return Effect.fnUntraced(function* (work) {
    if (leftMs <= 0) return
    const [took] = yield* Effect.timed(work(leftMs))
    leftMs -= Duration.toMillis(took)
  })
}

const readShares = (
  shares: ShareGroups["Service"],
  drafts: ReadonlyArray<Draft>,
  timeoutMs: number
): Effect.Effect<unknown> => {
  const all = drafts.filter(({ group }) => group.share !== undefined)
  // Abandoned groups must not use up the time.
  const liveFirst = all.filter(({ group }) => group.members > 0).concat(all.filter(({ group }) => group.members === 0))
  const read = Effect.fnUntraced(function* (draft: Draft) {
    yield* pace
    const { errorCode, partitions } = yield* shares.progress(draft.group.groupId)
    if (errorCode === ErrorCode.NONE) draft.shared = new Map(partitions.map((one) => [keyOf(one), one]))
  })
  const reads = Effect.forEach(liveFirst, read, { concurrency: SHARE_CONCURRENCY, discard: true })
  return Effect.timeoutOption(reads, timeoutMs)
}

function* surveyOf(draft: Draft, { logs, nowMs, depth, image }: Judging): Work<GroupSurvey> {
  const { groupId, groupState, groupType, members, share } = draft.group
  const [byTopic, positions] = [new Map<string, TopicLag>(), [] as Array<StatePosition>]
  yield* judgeAll(draft.group, draft.sightings, nowMs, (position, { topic, committedAtMs }) => {
    byTopic.getOrInsertComputed(topic, () => new TopicLag(groupId, topic)).add(position, committedAtMs)
    if (depth === "exact") positions.push(position)
  })
  const limitMs = ownRecordWaitMs(image.groupConfig(groupId))
  const progress = draft.shared && Map.groupBy(draft.shared.values(), ({ topic }) => topic)
  const topics: Array<TopicSurvey> = []
  for (const sums of byTopic.values()) {
    const { topic } = sums
    const causes = sums.causes.map((cause) => withLimit(cause, limitMs))
    if (share !== undefined) {
      const deliveries = sumDeliveries(progress?.get(topic) ?? [])
      causes.push(...shareCauses({ group: groupId, topic, counts: share.counts }, deliveries, nowMs))
      topics.push({ sums, omitted: 0, causes, deliveries })
    } else {
      causes.push(...sums.lossCauses)
      topics.push({ sums, omitted: logs.omittedFrom(sums), causes })
    }
    yield
  }
  return { groupId, groupState, groupType, members, topics: share && !draft.shared ? undefined : topics, positions }
}

function* visitEach(drafts: ReadonlyArray<Draft>, judging: Judging, visit: Visit): Work<void> {
  for (const draft of drafts) {
    visit(yield* surveyOf(draft, judging))
    yield
  }
}

interface TopicLogs {
  readonly partitions: ReadonlyArray<PartitionImage>
  /** For each log on another node that the survey has asked for, the last offsets. */
  readonly asked: Map<number, LogFacts | undefined>
  filled?: ReadonlySet<number>
}

/** One survey's view of the logs. */
class Logs {
  readonly #image: () => MetadataImage
  readonly #partitions: Partitions["Service"]
  readonly #nodeId: number
  /** A lookup in the image hashes the name, which is too costly for every position. */
  readonly #topics = new Map<string, TopicLogs>()
  readonly #queries: Array<BacklogQuery> = []
  #queriesLeft = REMOTE_MAX

  constructor(image: () => MetadataImage, partitions: Partitions["Service"], nodeId: number) {
    this.#image = image
    this.#partitions = partitions
    this.#nodeId = nodeId
  }

  #of(topic: string): TopicLogs {
    return this.#topics.getOrInsertComputed(topic, () => ({
      partitions: this.#image().topic(topic)?.partitions ?? [],
      asked: new Map()
    }))
  }

  here({ topic, partition }: Place): Partition | undefined {
    const found = this.#of(topic).partitions[partition]
    const isInSync = found !== undefined && found.leader >= 0 && found.isr.includes(this.#nodeId)
    return isInSync ? this.#partitions.find(topic, partition) : undefined
  }

  ask(query: BacklogQuery): void {
    const { asked } = this.#of(query.topic)
    const isFirst = !asked.has(query.partition)
    if (isFirst) asked.set(query.partition, undefined)
    if (this.#queriesLeft-- > 0 || isFirst) this.#queries.push(query)
  }

  /** Returns the queries since the last call. */
  takeQueries(): ReadonlyArray<BacklogQuery> {
    return this.#queries.splice(0)
  }

  learn({ topic, partition }: Place, found: LogFacts | undefined): void {
    if (found !== undefined) this.#of(topic).asked.set(partition, { ...found, history: undefined })
  }

  /** Asks for the offsets of the topic's logs that no query covers. */
  askTopic(topic: string): void {
    const { partitions, asked } = this.#of(topic)
    for (const { partition } of partitions) {
      if (asked.has(partition) || this.here({ topic, partition })) continue
      this.ask({ topic, partition, offset: -1, earlierMs: 0, searches: false })
    }
  }

  /** Returns a log's offsets without a history. */
  offsets(place: Place): LogFacts | undefined {
    const log = this.here(place)
    if (log) return { start: log.logStartOffset, stable: log.lastStableOffset, end: log.highWatermark }
    return this.#of(place.topic).asked.get(place.partition)
  }

  /** Counts the partitions that may have records, but are not among a group's positions. */
  omittedFrom({ topic, offsets }: TopicLag): number {
    const logs = this.#of(topic)
    const mayHaveRecords = (partition: number): boolean => {
      const log = this.offsets({ topic, partition })
      return log === undefined || log.start < log.end
    }
    // Many groups may each read a few, so they are looked up only once.
    logs.filled ??= new Set([...logs.partitions.keys()].filter(mayHaveRecords))
    const { filled } = logs
    return offsets.reduce((left, { partition }) => left - Number(filled.has(partition)), filled.size)
  }
}

export const makeGroupSurvey = Effect.gen(function* () {
  const { nodeId } = yield* NodeConfig
  const [metadata, partitions, shares] = [yield* MetadataStore, yield* Partitions, yield* ShareGroups]
  const context = yield* Effect.context<NodeConfig | ClusterPeers>()
  /** Starts a survey, and returns the function that takes its slices. */
  return (depth: Depth): ((groups: ReadonlyArray<GroupStanding>, visit: Visit) => Effect.Effect<void>) => {
    const logs = new Logs(metadata.image, partitions, nodeId)
    const [forShares, forLeaders] = [allowance(SHARE_TIMEOUT_MS), allowance(LEADERS_WAIT_MS)]
    const forSearches = allowance(SEARCH_TIMEOUT_MS)
    const failed = new Set<number>()
    const askLeaders = Effect.fnUntraced(function* () {
      const queries = logs.takeQueries()
      let answers: ReadonlyMap<BacklogQuery, LogFacts | undefined> = new Map()
      if (queries.length === 0) return answers
      // Imported lazily, because startup does not need the client.
      const remote = yield* Effect.promise(() => import("./RemoteBacklogs.ts"))
      const ask = Effect.provideContext(remote.askLeaders(metadata.image(), queries, failed), context)
      yield* forLeaders(() => Effect.map(ask, (found) => (answers = found)))
      yield* forEachInSlices(answers, ([query, found]) => logs.learn(query, found))
      return answers
    })
    return Effect.fnUntraced(function* (groups, visit) {
      const drafts: Array<Draft> = []
      yield* forEachInSlices(groups, (group) => drafts.push({ group, sightings: [] }))
      if (groups.some(({ share }) => share)) yield* forShares((leftMs) => readShares(shares, drafts, leftMs))
      const nowMs = yield* Clock.currentTimeMillis
      const [held, unheld]: [Array<Open>, Array<Open>] = [[], []]
      const topics = new Set<string>()
      const surveyed = drafts.filter(({ group, shared }) => group.share === undefined || shared !== undefined)
      for (const draft of surveyed) {
        yield* forEachInSlices(draft.group.standings, (standing) => {
          const query = queryOf(standing, depth, nowMs)
          const log = logs.here(standing)
          const found = log && backlogIn(log, query, nowMs)
          const source = sourceOf(found, log?.leads === true, query, depth)
          if (!draft.group.share) topics.add(standing.topic)
          if (source === "replica") settle(draft, standing, found)
          else if (source === "offsets") settle(draft, standing, logs.offsets(standing))
          else
            (standing.hasMember ? held : unheld).push({
              draft,
              standing,
              query,
              log: source === "search" ? log : undefined
            })
        })
      }
      const open = held.concat(unheld)
      const unsearched: Array<readonly [Partition, BacklogQuery]> = []
      yield* forEachInSlices(open, ({ log, query }) => (log ? unsearched.push([log, query]) : logs.ask(query)))
      if (depth === "full") yield* forEachInSlices(topics, (topic) => logs.askTopic(topic))
      const search = unsearched.length === 0 ? Effect.void : forSearches(() => searchBacklogs(unsearched))
      const [answers] = yield* Effect.all([askLeaders(), search], { concurrency: 2 })
      yield* forEachInSlices(open, ({ draft, standing, query, log }) => {
        settle(draft, standing, log ? backlogIn(log, query, nowMs) : (answers.get(query) ?? logs.offsets(query)))
      })
      const isSettled = surveyed.every(({ group, sightings }) => sightings.length === group.standings.length)
      assert(isSettled, "each partition must be judged exactly once")
      yield* inSlices(visitEach(drafts, { logs, nowMs, depth, image: metadata.image() }, visit))
    })
  }
})
