/** The words for a group's state in a partition (`GroupPartitionState.ts`), which every front end shows. */

import { command } from "../text/Command.ts"
import { plural } from "../text/Plural.ts"
import { ageText } from "../text/Units.ts"
import { type GroupPartitionState, JOINS_MAX, type Span, type StateTag, type Wait } from "./GroupPartitionState.ts"
import { isLettersGroup } from "./LettersGroup.ts"
import type { ReasonOf } from "./Reason.ts"
import { RECORD_WAIT } from "./RecordWait.ts"
import type { Departure } from "./Tenure.ts"

export interface StateRow<State extends GroupPartitionState> {
  readonly label: string
  /** What the state means, in a sentence that is true of every instance. */
  readonly summary: string
  /** Commands are in double quotes. */
  readonly remedy: string
  /** It names no partition, so that it can stand for several. */
  readonly sentence: (state: State) => string
  /** Returns the remedy of this instance, or undefined if it needs none. Default: the `usual` one. */
  readonly remedyOf?: (state: State, usual: string) => string | undefined
}

const lasting = ({ forMs }: Span): string => (forMs === undefined ? "" : ` for ${ageText(forMs)}`)

const waiting = ({ records }: Wait): string =>
  records === undefined
    ? "records are waiting"
    : `up to ${plural(records, "record")} ${records === 1 ? "is" : "are"} waiting`

export const rhythmAdvice = (group: string): string =>
  `If the group runs or commits only now and then, allow a longer wait, as in "${command("chronik-effect config alter group", group, { "--set": `${RECORD_WAIT}=25h` })}".`

const RESTARTS =
  "Check the members that triggered the group's last rebalances. " +
  "If a consumer fails at its next record, or at a later one of the same batch, its log has the error. " +
  'To skip a record, stop the consumers, and run "chronik-effect group reset" with --skip 1.'

const PASSED_OVER =
  "The likely causes, in order: 1. The member retries one record of this partition. Look for an error in its log. " +
  "2. It has paused the partition. Look for a missing resume. 3. It has a handler per partition, and this one is slow or hangs. Take a stack dump."

const HOT =
  "More consumers cannot help with this partition, because one consumer reads it. They can only take over its other partitions. Make the handler faster, or spread the records over more keys and partitions."

const TIMED_OUT =
  "The likely causes, in order: 1. The consumer has crashed, or was killed. Check its process and its log, and start it. " +
  "2. Its handler outlasts its timeout, as the sessionTimeout of KafkaJS. Its process then still runs. 3. It cannot reach the broker."

function transactionName({ transactionalId, producerId }: ReasonOf<GroupPartitionState, "blocked">): string {
  if (transactionalId !== undefined) return `The transaction of ${JSON.stringify(transactionalId)}`
  return producerId === undefined ? "A transaction" : `A transaction of producer ${producerId}`
}

function blockedSentence(state: ReasonOf<GroupPartitionState, "blocked">): string {
  const { timesOutAtMs, sinceMs, forMs = 0 } = state
  const open = `${transactionName(state)} has been open${lasting(state)}, and read_committed consumers cannot pass it.`
  if (timesOutAtMs === undefined || sinceMs === undefined) return open
  const leftMs = timesOutAtMs - sinceMs - forMs
  return leftMs > 0 ? `${open} It times out in ${ageText(leftMs)}.` : `${open} Its timeout has passed.`
}

function departureSentence({ leftForMs, hasTimedOut }: Departure): string {
  if (leftForMs === undefined) return ""
  return ` The last member ${hasTimedOut ? "timed out" : "left"} ${ageText(leftForMs)} ago.`
}

/** It says nothing of a consumer, because there may be none. */
function memberlessSentence({ trend, catchUpMs, behindMs = 0 }: ReasonOf<GroupPartitionState, "advancing">): string {
  const where = trend === "waiting-turn" ? " in another partition" : ""
  const moves = `No member is assigned, but the offset has moved several times${where}. A consumer that assigns its own partitions does that, and so do resets.`
  if (catchUpMs !== undefined)
    return `${moves} At that rate, it reaches the end in about ${ageText(Math.max(1_000, catchUpMs))}.`
  return trend === "falling-behind" ? `${moves} It is ${ageText(behindMs)} behind and not catching up.` : moves
}

const UNKNOWN = {
  "no-leader": "The state is unknown, because no leader returned the offsets.",
  "no-history": "Records are waiting, but these brokers do not say whether the group advances.",
  "just-loaded": "Records are waiting, but the node has only just loaded the group or the partition."
}

/** From the state that most needs attention to the one that least does. */
export const STATES: { readonly [Tag in StateTag]: StateRow<ReasonOf<GroupPartitionState, Tag>> } = {
  blocked: {
    label: "blocked",
    summary: "The next record belongs to an open transaction, which read_committed consumers cannot pass.",
    remedy:
      'Let the producer finish, restart it with the same transactional ID, or wait for the timeout. If the producer has crashed, end the transaction now with "chronik-effect transaction abort ID". If the transaction outlasts its timeout, run "chronik-effect transaction find-hanging".',
    sentence: blockedSentence
  },
  "not-advancing": {
    label: "not advancing",
    summary: "A member has the partition and records are waiting, but the group's offset does not move.",
    remedy:
      "The likely causes, in order: 1. The member is still working on a long batch, or commits only now and then. Its log then shows progress. In KafkaJS, set autoCommitInterval. " +
      "2. It retries one record. Look for an error in its log. 3. Its handler waits for something, such as a database. Take a stack dump. " +
      "4. It has paused the partition. Look for a missing resume. 5. It has stopped, and remains a member until its session times out. Check its process.",
    sentence: (state) =>
      `No commit${lasting(state)}; ${waiting(state)}.${state.isPassedOver ? " The member has committed in other partitions meanwhile." : ""}`,
    remedyOf: ({ isPassedOver }, usual) => (isPassedOver ? PASSED_OVER : usual)
  },
  "no-member": {
    label: "no member",
    summary: "Records are waiting, and no member has the partition.",
    remedy:
      "The likely causes, in order: 1. The consumer has stopped. Check its process and its log, and start it. " +
      "2. It runs only now and then, or assigns its own partitions and commits rarely. Check whether its offsets move. " +
      '3. The group no longer reads the topic. Only then run "chronik-effect group delete-offsets" or "chronik-effect group delete".',
    sentence: (state) =>
      `No member is assigned, and ${waiting(state)}${state.forMs === undefined ? "" : ` without a commit${lasting(state)}`}.` +
      departureSentence(state),
    remedyOf: ({ hasTimedOut }, usual) => (hasTimedOut ? TIMED_OUT : usual)
  },
  rebalancing: {
    label: "rebalancing",
    summary: "The group is reassigning its partitions.",
    remedy:
      "Wait for the rebalance. If it lasts or repeats, check the member that triggered it. A node whose memory is full also delays it.",
    sentence: (state) =>
      `The group is rebalancing${state.forMs === undefined ? "" : `, and has not advanced${lasting(state)}`}.`
  },
  unknown: {
    label: "unknown",
    summary: "The partition has no leader, its node has just loaded it, or the brokers are Apache Kafka.",
    remedy: 'Check "chronik-effect cluster status". Then describe the group again, and compare its offsets.',
    sentence: ({ cause }) => UNKNOWN[cause] ?? "The state is unknown."
  },
  "no-commit": {
    label: "no commit",
    summary: "A member has the partition, but the group has no offset there, so its lag is unknown.",
    remedy:
      "The likely causes, in order: 1. The member is still working on its first batch. Its log then shows progress. 2. It never commits. Check its settings. 3. It retries its first record, or waits for something. Look for an error in its log.",
    sentence: (state) =>
      state.forMs === undefined
        ? "The group has not committed yet, which is normal for a consumer that starts at the end."
        : `The member has had records to read${lasting(state)}, but has never committed.`,
    remedyOf: ({ forMs }, usual) => (forMs === undefined ? undefined : usual)
  },
  advancing: {
    label: "advancing",
    summary: "The group's offset moves, its records have only just arrived, or the partition is waiting its turn.",
    remedy:
      "If it does not catch up, add consumers or make them faster. Only a share group can use more consumers than partitions.",
    sentence: (state) => {
      const { trend, catchUpMs, behindMs = 0, isHot } = state
      if (state.hasNoMember) return memberlessSentence(state)
      if (catchUpMs !== undefined)
        return `The group is advancing, and will catch up in about ${ageText(Math.max(1_000, catchUpMs))}.`
      if (trend === "keeping-up") return "The group is keeping up: its unread records have only just arrived."
      if (trend === "waiting-turn")
        return "The partition is waiting its turn, while the consumer advances in another one."
      if (trend !== "falling-behind")
        return "The group is advancing or has only just started, and its rate is not known yet."
      return `The group is advancing, but is ${ageText(behindMs)} behind and not catching up.${isHot ? " The consumer has no other backlog." : ""}`
    },
    remedyOf: ({ trend, isHot }, usual) => {
      if (trend !== "falling-behind") return undefined
      return isHot ? HOT : usual
    }
  },
  "caught-up": {
    label: "caught up",
    summary: "No record is waiting for the group. If the partition has never had one, the label is `empty`.",
    remedy: "None is needed.",
    sentence: () => "No record is waiting for the group.",
    remedyOf: () => undefined
  }
}

export const STATE_TAGS = Object.keys(STATES) as ReadonlyArray<StateTag>

/** A state with its texts, as the admin API and the JSON output have it. */
export interface Diagnosis {
  readonly reason: GroupPartitionState
  readonly label: string
  readonly message: string
  /** Absent if there is nothing to do. */
  readonly remedy?: string
}

/** With a place, the texts have commands for it. */
type Place = {
  readonly group?: string
  readonly topic: string
  readonly partition: number
  readonly end?: number | undefined
}

export const EMPTY = "empty"

const LETTERS = {
  label: "holds dead jobs",
  message: "The queue keeps this group to track which dead jobs were redriven or discarded. It never has members."
}

const THROTTLED =
  'Raise or remove the quota of this client. "chronik-effect quota list" shows it. Until then, the broker limits how fast the member reads.'

function joinsSentence({ joins = 0, offset }: Wait, place: Place | undefined): string {
  const joined = ` Members have joined ${joins < JOINS_MAX ? "" : "at least "}${joins} times without`
  if (offset === undefined) return `${joined} a commit.`
  const flags = { "--partition": place?.partition, "--from": offset, "--count": 1 }
  const show = place && ` To see the next record, run "${command("chronik-effect consume", place.topic, flags)}".`
  return `${joined} passing offset ${offset}.${show ?? ""}`
}

export function diagnosisOf(reason: GroupPartitionState, place?: Place): Diagnosis {
  // TypeScript cannot relate a union's tag to the same member's row.
  const { label, sentence, remedy: usual, remedyOf } = STATES[reason._tag] as StateRow<GroupPartitionState>
  if (reason._tag === "caught-up" && place?.end === 0)
    return { reason, label: EMPTY, message: "The partition has never had a record." }
  if (reason._tag === "no-member" && isLettersGroup(place?.group ?? "")) return { reason, ...LETTERS }
  // Members that keep restarting explain the wait, whichever state the group is in at this moment.
  if ("joins" in reason)
    return { reason, label, message: sentence(reason) + joinsSentence(reason, place), remedy: RESTARTS }
  const rhythm = reason._tag === "no-member" && place?.group !== undefined ? ` ${rhythmAdvice(place.group)}` : ""
  const remedy = remedyOf === undefined ? usual : remedyOf(reason, usual + rhythm)
  if ("throttledBy" in reason) {
    const message = `${sentence(reason)} The ${reason.throttledBy} quota throttles its member.`
    return { reason, label, message, ...(remedy !== undefined && { remedy: THROTTLED }) }
  }
  return { reason, label, message: sentence(reason), ...(remedy !== undefined && { remedy }) }
}

/** What ranking needs of a state, which may come from a newer node. */
type Ranked = { readonly _tag: string; readonly [field: string]: unknown }

/** Orders states by their need for attention, and those of one kind by how long they have lasted or will last. */
export function byConcern(a: Ranked, b: Ranked): number {
  const rank = ({ _tag, trend }: Ranked): number =>
    STATE_TAGS.indexOf(_tag as StateTag) - (trend === "falling-behind" ? 0.5 : 0)
  const length = ({ forMs, catchUpMs, behindMs }: Ranked): number => Number(forMs ?? catchUpMs ?? behindMs ?? -1)
  return rank(a) - rank(b) || length(b) - length(a)
}

/** Returns a key that is equal for the states that one sentence can stand for. */
export const causeOf = ({
  _tag,
  trend,
  cause,
  producerId,
  hasTimedOut,
  hasNoMember,
  leftForMs,
  forMs,
  throttledBy
}: Ranked): string =>
  [
    _tag,
    trend,
    cause,
    producerId,
    hasTimedOut,
    hasNoMember,
    leftForMs === undefined,
    forMs === undefined,
    throttledBy
  ].join(" ")
