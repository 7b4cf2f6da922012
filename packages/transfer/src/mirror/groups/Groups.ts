/** Makes the groups follow the source, and checks at a cutover that their consumers have stopped there. */

import { groupOffsetsAt, lookUpGroup, PENDING_OFFSET } from "@chronik-effect/client/admin/GroupAdmin.ts"
import { ClientError } from "@chronik-effect/client/connection/ClientError.ts"
import { orRefusal } from "@chronik-effect/client/connection/Refusal.ts"
import { RetryMsMax } from "@chronik-effect/client/connection/Retry.ts"
import * as Clock from "effect/Clock"
import * as Effect from "effect/Effect"
import type { Findings, Mirror, MirroredTopic, PlanPart } from "../state/Mirror.ts"
import { type MirrorReason, mirrorText } from "../state/MirrorReason.ts"
import { copyGroupConfigs } from "./GroupConfigs.ts"
import {
  atGroup,
  type Group,
  type GroupList,
  isShare,
  type ListedGroup,
  listAt,
  listChecked,
  listCompletely,
  PIPELINED,
  withOffsets
} from "./GroupList.ts"
import { type CopiedEnd, cannotCopy, copyOffsets, placeOf, type Round } from "./GroupOffsets.ts"
import { withNamed } from "./NamedGroups.ts"

export interface SourceGroups extends Findings {
  /** They have only their offsets of the selected topics. */
  readonly groups: ReadonlyArray<Group>
  /** The groups whose configs are copied. */
  readonly configured: ReadonlyArray<Group>
  /** The ids of the groups whose members forbid a cutover. */
  readonly consuming: ReadonlyArray<string>
}

const RENEW_MS = 3_600_000
const UNLISTED_RETRY_MS = 1_000

/** Up to this product of groups and partitions, every pair is checked for a pending first offset. */
const CHECKED_PAIRS = 20_000
const MOVE_ROUNDS = 3
const NO_GROUPS: GroupList = { groups: [], doubts: [] }
const NOTHING: Findings = { problems: [], unknowns: [] }

const byName = (topics: ReadonlyArray<MirroredTopic>): Round["topics"] => new Map(topics.map((one) => [one.name, one]))

const narrow = (groups: ReadonlyArray<Group>, wants: (topic: string) => boolean): ReadonlyArray<Group> =>
  groups.map((group) => ({ ...group, offsets: group.offsets.filter(({ topic }) => wants(topic)) }))

const unreadable = (groups: ReadonlyArray<Group>): ReadonlyArray<MirrorReason> =>
  groups.flatMap(({ groupId, error }) => (error === undefined ? [] : [cannotCopy(groupId, error)]))

/** Drops the groups that use only other topics. A share group without offsets still needs its configs. */
const concerned = (groups: ReadonlyArray<Group>, wants: (topic: string) => boolean): ReadonlyArray<Group> =>
  groups.filter((group) =>
    group.offsets.length === 0 ? isShare(group) : group.offsets.some(({ topic }) => wants(topic))
  )

export const planGroups = Effect.fnUntraced(function* (mirror: Mirror): Effect.fn.Return<PlanPart, ClientError> {
  const listed = mirror.skipsOtherGroups ? NO_GROUPS : yield* listChecked(mirror.source)
  const wanted = listed.groups.filter(({ groupId }) => mirror.wantsGroup(groupId))
  const read = yield* withOffsets(mirror.source, wanted)
  const all = listed.gap ? read : yield* withNamed(mirror, read, [])
  const groups = concerned(all, (topic) => mirror.wantsTopic(topic, false))
  const configs = yield* copyGroupConfigs(mirror, groups, true)
  const differences = [
    ...[...listed.doubts, ...unreadable(all)].map(mirrorText),
    ...configs.differences,
    ...configs.problems.map(mirrorText)
  ]
  if (listed.gap) differences.push(`Some groups are unknown, which a cutover does not accept. ${listed.gap.message}`)
  for (const { groupId, offsets } of all)
    if (offsets.length === 0 && mirror.namedGroups?.includes(groupId))
      differences.push(`The source shows no offsets of group ${groupId}. Check the name, because a cutover needs them.`)
  for (const { groupId, protocolType } of groups) {
    if (protocolType === "streams")
      differences.push(
        `Group ${groupId} uses the streams protocol, which is not supported here. Its offsets are copied, ` +
          "but not its configs. Start the application here with group.protocol=classic."
      )
    if (protocolType === "share")
      differences.push(
        `Share group ${groupId} gets its start offsets and configs only at the cutover. Let it finish all records ` +
          "before that. Otherwise, some finished records may be delivered again."
      )
  }
  return { counts: { groups: groups.length }, differences, unknowns: listed.doubts, problems: [] }
})

/** A sync returns its problems. It leaves out share groups, because the broker cannot fence a change of their offsets. */
export const makeGroupSync = (
  mirror: Mirror
): ((
  topics: ReadonlyArray<MirroredTopic>,
  copiedEnd: CopiedEnd,
  onMissed?: (error: ClientError, nodeId?: number) => void
) => Effect.Effect<ReadonlyArray<MirrorReason>, ClientError>) => {
  let renewAtMs = 0
  return Effect.fnUntraced(function* (topics, copiedEnd, onMissed) {
    if (topics.length === 0) return []
    const nowMs = yield* Clock.currentTimeMillis
    const wants = (group: ListedGroup): boolean => mirror.wantsGroup(group.groupId) && !isShare(group)
    const { results, failures } = yield* mirror.source.atResponding((at) =>
      Effect.flatMap(listAt(at), (listed) => withOffsets(mirror.source, listed.filter(wants)))
    )
    for (const { nodeId, error } of failures) onMissed?.(error, nodeId)
    // Two brokers can list a group that is moving.
    const listed = [...new Map(results.flat().map((group) => [group.groupId, group])).values()]
    const round: Round = { mirror, phase: "mirror", topics: byName(topics), copiedEnd, renews: nowMs >= renewAtMs }
    const copyListed = copyOffsets(round, listed, false)
    // An unlisted group may have no coordinator, which must not hold up the others.
    const copyAll = withNamed(mirror, listed, topics).pipe(
      Effect.flatMap((groups) => copyOffsets(round, groups.filter(wants))),
      Effect.provideService(RetryMsMax, UNLISTED_RETRY_MS),
      Effect.catch((error) => {
        if (!error.retriable) return Effect.fail(error)
        onMissed?.(error)
        return copyListed
      })
    )
    const { problems } = yield* failures.length > 0 ? copyListed : copyAll
    if (round.renews) renewAtMs = nowMs + RENEW_MS
    return problems
  })
}

const activeMembers = Effect.fnUntraced(function* (
  { source }: Mirror,
  { groupId, groupState, protocolType, offsets }: Group,
  topics: Round["topics"]
): Effect.fn.Return<Findings, ClientError> {
  if (groupState === "Empty" || groupState === "Dead") return NOTHING
  const found = yield* orRefusal(lookUpGroup(source, groupId))
  const group = found instanceof ClientError ? undefined : found
  // Old sources list no states, and a named group may have none.
  if (group === undefined && groupState === "") {
    const isHidden = found !== undefined && offsets.some(({ topic }) => topics.has(topic))
    const doubt: MirrorReason = { _tag: "group-members-unknown", group: groupId }
    return { problems: [], unknowns: isHidden ? [doubt] : [] }
  }
  if (group?.members.length === 0) return NOTHING
  const { members = [], subscribed = [] } = group ?? {}
  const used = [...subscribed, ...members.flatMap(({ assignment }) => assignment.map(({ topic }) => topic))]
  // A rebalance, a missing permission and the streams protocol hide the subscriptions. The offsets then stand for them.
  if (used.length === 0) for (const { topic } of offsets) used.push(topic)
  const topic = used.find((name) => topics.has(name))
  const isUnknown =
    used.length === 0 && group?.state !== "Stable" && ["consumer", "share", "streams"].includes(protocolType)
  if (topic === undefined && !isUnknown) return NOTHING
  const names = members.map(({ clientId, clientHost }) => `${clientId} at ${clientHost.replace(/^\//, "")}`)

  const mayLinger = group !== undefined && group.type !== "share"
  const problems: ReadonlyArray<MirrorReason> = [
    { _tag: "group-consuming", group: groupId, topic, members: names, mayLinger }
  ]
  return { problems, unknowns: [] }
})

/** A request for all offsets omits a partition whose first offset is pending, so this also asks by name. */
const pendingOffsets = Effect.fnUntraced(function* (
  { source }: Mirror,
  group: Group,
  topics: Round["topics"],
  searched: "all topics" | "its topics" | "no topics"
): Effect.fn.Return<ReadonlyArray<MirrorReason>, ClientError> {
  if (isShare(group)) return []
  const known = Map.groupBy(group.offsets, ({ topic }) => topic)
  const names = searched === "no topics" ? [] : (searched === "all topics" || known.size === 0 ? topics : known).keys()
  const asked = [...names]
    .flatMap((name) => topics.get(name) ?? [])
    .filter(({ name, partitions }) => (known.get(name)?.length ?? 0) < partitions)
    .map(({ name, partitions }) => ({ name, partitionIndexes: Array.from({ length: partitions }, (_, i) => i) }))
  const more =
    asked.length === 0 ? [] : yield* atGroup(source, group, (at) => groupOffsetsAt(at, group.groupId, true, asked))
  const pending = [...group.offsets, ...more].find(
    ({ topic, offset }) => offset === PENDING_OFFSET && topics.has(topic)
  )
  if (pending === undefined) return []
  return [{ _tag: "group-offset-pending", group: group.groupId, topic: pending.topic, partition: pending.partition }]
})

/** The search for pending first offsets is costly, and only the last read of a cutover needs it. */
export const readGroups = Effect.fnUntraced(function* (
  mirror: Mirror,
  selected: ReadonlyArray<MirroredTopic>,
  isLast: boolean = true
): Effect.fn.Return<SourceGroups, ClientError> {
  const topics = byName(selected)
  const listed = mirror.skipsOtherGroups ? NO_GROUPS : yield* listCompletely(mirror.source)
  for (const doubt of listed.doubts) mirror.warn(mirrorText(doubt))
  const wanted = listed.groups.filter(({ groupId }) => mirror.wantsGroup(groupId))
  const all = yield* withNamed(mirror, yield* withOffsets(mirror.source, wanted, true), selected, true)
  const pairs = all.length * selected.reduce((sum, { partitions }) => sum + partitions, 0)
  const searched = !isLast ? "no topics" : pairs <= CHECKED_PAIRS ? "all topics" : "its topics"
  const readable = all.filter(({ error }) => error === undefined)
  const active = yield* Effect.forEach(
    readable,
    (group) => Effect.all([activeMembers(mirror, group, topics), pendingOffsets(mirror, group, topics, searched)]),
    PIPELINED
  )
  const wants = (topic: string): boolean => topics.has(topic)
  return {
    groups: narrow(all, wants),
    configured: concerned(all, wants),
    consuming: readable.filter((_, index) => active[index]![0].problems.length > 0).map(({ groupId }) => groupId),
    problems: [...unreadable(all), ...active.flatMap(([members, pending]) => [...members.problems, ...pending])],
    unknowns: [...listed.doubts, ...active.flatMap(([members]) => members.unknowns)]
  }
})

/** Kafka reports a share group's start offset from before its last acknowledgement, but the exact lag. */
const skipFinished = (group: Group, copiedEnd: CopiedEnd): Group => ({
  ...group,
  offsets: group.offsets.map((one) =>
    one.lag === 0 ? { ...one, offset: copiedEnd(one.topic, one.partition) ?? one.offset } : one
  )
})

const warnOfInexact = ({ warn }: Mirror, group: Group, copiedEnd: CopiedEnd): void => {
  const left = ({ topic, partition, offset }: Group["offsets"][number]): number =>
    (copiedEnd(topic, partition) ?? offset) - offset
  const beyond = group.offsets.find((one) => left(one) < 0)
  if (beyond)
    warn(`Group ${group.groupId} is beyond the end of ${placeOf(beyond)} on the source. Here, it starts at the end.`)
  const partial = isShare(group) && group.offsets.find((one) => (one.lag ?? 0) < left(one))
  if (partial)
    warn(
      `Share group ${group.groupId} may have finished records beyond its start offsets, such as in ` +
        `${placeOf(partial)}. They are delivered again here.`
    )
}

/** The topics must be in the phase `cutover`. It succeeds only after a later round has read back the offsets. */
export const moveGroups = Effect.fnUntraced(function* (
  mirror: Mirror,
  topics: ReadonlyArray<MirroredTopic>,
  { groups: read, configured, problems }: SourceGroups,
  copiedEnd: CopiedEnd
): Effect.fn.Return<{ groups: number; problems: ReadonlyArray<MirrorReason> }, ClientError> {
  if (problems.length > 0) return { groups: 0, problems }
  const groups = read.map((group) => skipFinished(group, copiedEnd))
  const configs = yield* copyGroupConfigs(mirror, configured, false)
  for (const difference of configs.differences) mirror.warn(difference)
  for (let count = 1; ; count++) {
    const round: Round = { mirror, phase: "cutover", topics: byName(topics), copiedEnd, renews: count === 1 }
    const { changed, problems } = yield* copyOffsets(round, groups)
    if (problems.length + configs.problems.length > 0)
      return { groups: 0, problems: [...configs.problems, ...problems] }
    if (count > 1 && changed.length === 0) break
    if (count === MOVE_ROUNDS)
      return { groups: 0, problems: changed.map((group) => ({ _tag: "group-offsets-contested", group })) }
  }
  for (const group of groups) warnOfInexact(mirror, group, copiedEnd)
  return { groups: groups.filter(({ offsets }) => offsets.length > 0).length, problems: [] }
})
