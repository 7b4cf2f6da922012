/** The facts about a group's members and rebalances, with the words that every front end shows. */
import { firstOf, plural } from "../text/Plural.ts"
import { ageText } from "../text/Units.ts"

const NAMED_MAX = 3

export interface MemberSummary {
  readonly member: string
  readonly clientId: string
  readonly host: string
  readonly partitions: number
  /** The topics that it names and the caller may describe. */
  readonly subscribed: ReadonlyArray<string>
  /** The regular expression with which it subscribes. */
  readonly pattern?: string | undefined
  /** The quota that throttles it, false if none does, or null if that is unknown. */
  readonly throttled: string | false | null
}

/** A subscribed topic in which the group has neither an offset nor a member. */
export interface UnreadTopic {
  readonly topic: string
  readonly state: "unassigned" | "empty" | "missing"
}

export const UNREAD_LABELS: Readonly<Record<UnreadTopic["state"], string>> = {
  unassigned: "not assigned",
  empty: "empty",
  missing: "no such topic"
}

export const subscriptionText = ({ subscribed, pattern }: Pick<MemberSummary, "subscribed" | "pattern">): string =>
  firstOf([...(pattern ? [`/${pattern}/`] : []), ...subscribed], NAMED_MAX) || "unknown"

export const throttleText = ({ throttled }: Pick<MemberSummary, "throttled">): string =>
  throttled === null ? "unknown" : throttled || "no"

/** Puts those first that a reader must not miss in a long list: the throttled members, and then the idle ones. */
export const byAttention = (a: MemberSummary, b: MemberSummary): number =>
  Number(Boolean(b.throttled)) - Number(Boolean(a.throttled)) || Number(a.partitions > 0) - Number(b.partitions > 0)

export interface GroupFacts {
  /** Whether the assignment is complete, and is one of partitions. */
  readonly isSettled: boolean
  readonly members: ReadonlyArray<MemberSummary>
  readonly unreadTopics: ReadonlyArray<UnreadTopic>
  /** The subscribed topics that have never had a record. */
  readonly emptyTopics: ReadonlyArray<string>
  /** The topics of which a member has partitions without subscribing to them. */
  readonly misassignedTopics: ReadonlyArray<string>
}

/** Returns a sentence for each fact that a reader of the tables could overlook. */
export function groupNotes({
  isSettled,
  members,
  unreadTopics,
  emptyTopics,
  misassignedTopics
}: GroupFacts): Array<string> {
  const about = (topics: ReadonlyArray<string>, sentence: (names: string) => string): Array<string> =>
    topics.length === 0 ? [] : [sentence(`${topics.length === 1 ? "topic" : "topics"} ${firstOf(topics, NAMED_MAX)}`)]
  const inState = (state: UnreadTopic["state"]): Array<string> =>
    unreadTopics.flatMap((one) => (one.state === state ? one.topic : []))
  const counted = (count: number, one: string, many: string): Array<string> =>
    count === 0 ? [] : [`${count} of ${plural(members.length, "member")} ${count === 1 ? one : many}.`]
  const subscriptions = new Set(members.map(({ subscribed, pattern }) => `${pattern} ${subscribed.toSorted()}`))
  const idle = isSettled ? members.filter(({ partitions }) => partitions === 0) : []
  return [
    ...counted(
      members.filter(({ throttled }) => throttled).length,
      "is throttled by a quota",
      "are throttled by a quota"
    ),
    ...counted(idle.length, "has no partition", "have no partition"),
    ...(subscriptions.size > 1
      ? ["The members have different subscriptions. Each service needs its own group ID."]
      : []),
    ...about(isSettled ? misassignedTopics : [], (names) => `A member has partitions of ${names} without subscribing.`),
    ...about(
      isSettled ? inState("unassigned") : [],
      (names) => `No member has a partition of the subscribed ${names}.`
    ),
    ...about(inState("missing"), (names) => `The cluster does not have the subscribed ${names}.`),
    ...about(emptyTopics, (names) => `No record has ever been written to the subscribed ${names}.`)
  ]
}

export interface GroupRebalance {
  /** The generation or group epoch that it has produced, or null while it is in progress. */
  readonly epoch: number | null
  readonly ageMs: number
  readonly trigger: string
  readonly message: string
}

export function rebalanceOf({
  epoch,
  ageMs,
  trigger,
  cause
}: Omit<GroupRebalance, "message"> & { readonly epoch: number; readonly cause: string }): GroupRebalance {
  const verb = epoch < 0 ? "rebalancing" : "rebalanced"
  const message = cause === "" ? `${verb}, for an unknown reason` : `${verb}, because ${cause}`
  return { epoch: epoch < 0 ? null : epoch, ageMs, trigger, message }
}

export const rebalanceText = ({ ageMs, message }: Pick<GroupRebalance, "ageMs" | "message">): string =>
  `${ageText(ageMs)} ago: ${message}`
