/** Selects the topics of the job queue together with their job topics, and finds a queue that would be split. It is pure. */
import { type Subscription, withUnknownDeadLetters } from "@chronik-effect/client/jobs/Companions.ts"
import { WAIT_PREFIX } from "@chronik-effect/core/model/TopicRoles.ts"
import type { Findings, Mirror } from "../state/Mirror.ts"
import { type MirrorReason, named } from "../state/MirrorReason.ts"

/** What the flags say about a name. */
export interface TopicFlags extends Pick<Mirror, "wantsTopic" | "wantsGroup"> {
  /** Whether a --topic other than `*` matches. */
  readonly namesTopic: (name: string) => boolean
  readonly skipsTopic: (name: string, isMirrored: boolean) => boolean
  /** Whether `mirror` follows the topic, but this cutover leaves it to a later one. */
  readonly postponesTopic: (name: string) => boolean
}

export interface Queues {
  /** The job topics, by companion. */
  readonly owners: ReadonlyMap<string, ReadonlyArray<string>>
  /** Whether the topic is mirrored or cut over. */
  readonly hasCopy: (name: string) => boolean
  readonly isMoved: (name: string) => boolean
}

/** A dead-letter topic can be a job topic too, so `path` has the companions that led here. */
export function selects(
  flags: TopicFlags,
  queues: Queues,
  name: string,
  isMirrored: boolean,
  path: ReadonlyArray<string> = []
): boolean {
  const owners = queues.owners.get(name)
  const isWanted = flags.wantsTopic(name, isMirrored)
  if (owners === undefined || path.includes(name) || flags.skipsTopic(name, isMirrored)) return isWanted
  if (isWanted && flags.namesTopic(name)) return true
  // After a job topic's cutover, its workers create their own companions in the target.
  const pulls = (owner: string): boolean =>
    (isMirrored || !queues.isMoved(owner)) && selects(flags, queues, owner, queues.hasCopy(owner), [...path, name])
  const holds = (owner: string): boolean =>
    !queues.isMoved(owner) && (flags.postponesTopic(owner) || (!isMirrored && flags.skipsTopic(owner, false)))
  return owners.some(pulls) || (isWanted && !owners.some(holds))
}

/** Reviews the companions among the source's `topics`. A split that a flag asks for is obeyed. */
export function splitQueues(
  flags: TopicFlags,
  queues: Queues,
  topics: ReadonlyArray<string>,
  subscriptions: ReadonlyArray<Subscription>
): Findings {
  const isSelected = (name: string): boolean => selects(flags, queues, name, queues.hasCopy(name))
  const problems: Array<MirrorReason> = []
  const [left, early, withoutMovers]: [Array<string>, Array<string>, Array<string>] = [[], [], []]
  for (const name of topics) {
    const owners = queues.owners.get(name) ?? []
    if (owners.length === 0 || queues.isMoved(name)) continue
    if (!isSelected(name)) {
      if (owners.some(isSelected)) left.push(name)
      continue
    }
    const staying = owners.filter((owner) => !queues.isMoved(owner) && !isSelected(owner))
    const postponed = staying.filter(flags.postponesTopic)
    if (postponed.length > 0 && !flags.namesTopic(name))
      problems.push({ _tag: "queue-topic-shared", topic: name, owners })
    else if (staying.length > 0) early.push(name)
    if (name.startsWith(WAIT_PREFIX) && !flags.wantsGroup(name)) withoutMovers.push(name)
  }
  const isPartial = topics.some((name) => !isSelected(name) && !queues.isMoved(name))
  const unnamed = isPartial
    ? withUnknownDeadLetters(topics, subscriptions).filter(({ topic }) => isSelected(topic))
    : []
  const unknowns = [
    ...named("dead-letter-topic-unknown", [...new Set(unnamed.map(({ group }) => group))]),
    ...named("queue-topics-left", left),
    ...named("queue-topics-early", early),
    ...named("queue-groups-skipped", withoutMovers)
  ]
  return { problems, unknowns }
}
