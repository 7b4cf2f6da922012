/**
 * Remembers the clients that a node's groups have recently refused to admit. Such a client is in no list of members, and
 * often retries without a word in its log. Nothing of this is stored, so a new coordinator starts without it.
 *
 * A later join removes no entry, because the instances of a service often share their client id and their host.
 *
 * **Bounds** `PER_GROUP_MAX` entries for each of the `GROUPS_MAX` groups that have last rejected a client.
 */
import { assert } from "../base/Assert.ts"
import { shortened } from "../base/Printable.ts"
import { ErrorCode } from "../model/ErrorCode.ts"
import { endSentence } from "../text/Sentence.ts"
import { JOIN_EPOCH } from "./consumer/HeartbeatValidation.ts"
import type { ConsumerHeartbeatCommand, GroupCommand, JoinCommand } from "./model/Commands.ts"
import type { ShareHeartbeat } from "./model/ShareCommands.ts"

const KEPT_MS = 900_000
const ANNOUNCED_EVERY_MS = 60_000
/** The limit for all groups together in that time, so that rejections do not displace the other events. */
const ANNOUNCED_MAX = 50
const PER_GROUP_MAX = 5
const GROUPS_MAX = 100
const NAME_LENGTH_MAX = 200

export type JoinAttempt = JoinCommand | ConsumerHeartbeatCommand | ShareHeartbeat

export const isJoinAttempt = (command: GroupCommand): command is JoinAttempt =>
  command._tag === "Join" ||
  ((command._tag === "ConsumerHeartbeat" || command._tag === "ShareHeartbeat") && command.memberEpoch === JOIN_EPOCH)

/** Returns why the client cannot join, and what to do. Undefined for the errors that every client overcomes by itself. */
function adviceOn(attempt: JoinAttempt, errorCode: number): string | undefined {
  switch (errorCode) {
    case ErrorCode.INCONSISTENT_GROUP_PROTOCOL: {
      const names = attempt._tag === "Join" ? attempt.protocols.map(({ name }) => name) : []
      const offered = shortened(names.join(", "), NAME_LENGTH_MAX)
      return (
        `It offers the assignors [${offered}], and the group uses another assignor or is of another type. ` +
        "Give all members a common assignor, or use another group."
      )
    }
    case ErrorCode.GROUP_ID_NOT_FOUND:
      return "The group's members use another protocol, which it cannot mix with this one. Use theirs, or another group."
    case ErrorCode.INVALID_GROUP_ID:
      return "Use another group id."
    case ErrorCode.UNSUPPORTED_ASSIGNOR:
      return "The broker lacks its assignor. Set group.remote.assignor to one of group.consumer.assignors."
    case ErrorCode.INVALID_SESSION_TIMEOUT:
      return "Its session timeout must be from group.min.session.timeout.ms to group.max.session.timeout.ms."
    case ErrorCode.GROUP_MAX_SIZE_REACHED:
      return "The group has reached a limit. Run fewer members, or check group.max.size and the limits in the manual."
    case ErrorCode.FENCED_INSTANCE_ID:
    case ErrorCode.UNRELEASED_INSTANCE_ID:
      return "Another member has its group.instance.id. Give each instance an id of its own."
    case ErrorCode.INVALID_REGULAR_EXPRESSION:
      return "Its topic pattern is invalid. Use the syntax of RE2."
    case ErrorCode.INVALID_REQUEST:
      return "Its request is invalid. Check its settings."
    case ErrorCode.POLICY_VIOLATION:
      return 'The coordinator has no memory for more members. "chronik-effect doctor" names what fills it.'
    default:
      return undefined
  }
}

interface JoinOutcome {
  readonly errorCode: number
  /** The classic protocol has none. */
  readonly errorMessage?: string | null
}

export interface Rejection {
  readonly clientId: string
  readonly clientHost: string
  readonly errorCode: number
  /** Why the last attempt failed, and what to do. */
  readonly reason: string
  readonly attempts: number
  /** The time since the last attempt. */
  readonly ageMs: number
}

interface Entry extends Omit<Rejection, "ageMs"> {
  readonly lastMs: number
  readonly announcedMs: number
}

export class RejectedMembers {
  #period = { startMs: Number.NEGATIVE_INFINITY, announced: 0 }
  /** Both the groups and their entries are in the order of their last rejection. */
  readonly #groups = new Map<string, ReadonlyArray<Entry>>()

  /**
   * Takes the result of an attempt. Returns the rejection if it is worth an event, which it is once a minute. An entry
   * passes that minute on to the one that replaces it, so that changing client ids cannot cause more events.
   */
  note(attempt: JoinAttempt, { errorCode, errorMessage }: JoinOutcome, nowMs: number): Rejection | undefined {
    const advice = adviceOn(attempt, errorCode)
    if (advice === undefined) return undefined
    const reason = errorMessage ? `${endSentence(shortened(errorMessage))} ${advice}` : advice
    const { groupId, clientHost } = attempt
    const clientId = shortened(attempt.clientId, NAME_LENGTH_MAX)
    const entries = this.#recent(groupId, nowMs)
    const same = entries.find(
      (one) => one.clientId === clientId && one.clientHost === clientHost && one.errorCode === errorCode
    )
    const replaced = same ?? entries.at(-PER_GROUP_MAX)
    const announcedMs = replaced?.announcedMs ?? Number.NEGATIVE_INFINITY
    const isAnnounced = nowMs - announcedMs >= ANNOUNCED_EVERY_MS && this.#takeAnnouncement(nowMs)
    const rejection = { clientId, clientHost, errorCode, reason, attempts: (same?.attempts ?? 0) + 1 }
    const entry = { ...rejection, lastMs: nowMs, announcedMs: isAnnounced ? nowMs : announcedMs }
    const kept = [...entries.filter((one) => one !== replaced), entry]
    assert(kept.length <= PER_GROUP_MAX, "a group's rejections must be bounded")
    this.#groups.delete(groupId)
    this.#groups.set(groupId, kept)
    if (this.#groups.size > GROUPS_MAX) this.#groups.delete(this.#groups.keys().next().value!)
    return isAnnounced ? { ...rejection, ageMs: 0 } : undefined
  }

  of(groupId: string, nowMs: number): ReadonlyArray<Rejection> {
    return this.#recent(groupId, nowMs).map(({ lastMs, announcedMs: _, ...rejection }) => ({
      ...rejection,
      ageMs: Math.round(nowMs - lastMs)
    }))
  }

  #takeAnnouncement(nowMs: number): boolean {
    if (nowMs - this.#period.startMs >= ANNOUNCED_EVERY_MS) this.#period = { startMs: nowMs, announced: 0 }
    return ++this.#period.announced <= ANNOUNCED_MAX
  }

  #recent(groupId: string, nowMs: number): ReadonlyArray<Entry> {
    return this.#groups.get(groupId)?.filter(({ lastMs }) => nowMs - lastMs < KEPT_MS) ?? []
  }
}
