/**
 * States how many records a topic will lose to a change of configs, and when. It is pure.
 *
 * The `Coverage` of a loss says how much of it is known, and its parts say what each record waits for. An effect has a
 * count only if all records were considered, and a count above 0 always comes with a time.
 */
import { assert, unreachable } from "@chronik-effect/core/base/Assert.ts"
import { durationInWords } from "@chronik-effect/core/config/RetentionChange.ts"
import { countOf } from "../engine/Logs.ts"
import { counted, digits, type PlanEffect, sumOf } from "../engine/Plan.ts"
import type { Expired, Loss } from "./Losses.ts"

type When = NonNullable<PlanEffect["when"]>[number]

/** What some of the records wait for. */
type Event =
  /** Nothing: they go with the tier. */
  | "change"
  /** Their whole segment is beyond the new limit already. */
  | "undo-delay"
  /** Their segment also has records that stay for now. */
  | "segment-expiry"
  /** The node deletes them only once it trusts its clock. */
  | "clock-trusted"
  /** Their segments are unknown, or compaction may change them. */
  | "retention-check"
  /** The cleaner's next pass. Only a node's preview says when that is. */
  | "compaction"
  /** A later pass of the cleaner. */
  | "segment-end"

type Part = Omit<When, "event"> & { readonly event: Event; readonly count: number }

/** Whether a part follows the change by itself, and soon. */
const isSoon = ({ event, afterMs }: When): boolean =>
  event === "change" || (afterMs !== undefined && (event === "undo-delay" || event === "compaction"))

const between = (start: number, end: number): number => Math.max(0, end - start)

/** Returns the end of the records that are gone when the undo delay ends. */
const goneOf = ({ tierEnd, end, preview }: Expired): number =>
  Math.max(tierEnd, Math.min(end, preview?.expiredOffset ?? 0))

/** A new compaction does not wait for the undo delay, and can merge expired segments with newer ones. */
const mayMerge = ({ preview }: Expired): boolean =>
  preview !== undefined && preview.compactedOffset > preview.expiredOffset

const waitingIn = (logs: ReadonlyArray<Expired>): number => sumOf(logs, (log) => log.end - goneOf(log))

const longest = (times: ReadonlyArray<number>): number => times.reduce((a, b) => Math.max(a, b), 0)

function partsOf({ threat, expired: all = [], compacted }: Loss): ReadonlyArray<Part> {
  const { count = 0, soon = 0 } = compacted ?? {}
  const previews = all.flatMap(({ preview }) => preview ?? [])
  const merging = threat.compacts ? all.filter(mayMerge) : []
  const expired = threat.compacts ? all.filter((log) => !mayMerge(log)) : all
  const atOnce: Part = { event: "change", count: sumOf(expired, ({ start, tierEnd }) => between(start, tierEnd)) }
  const waiting = expired.filter((log) => goneOf(log) < log.end)
  // A broker without previews reports neither its segments nor its delays.
  if (previews.length === 0)
    return [atOnce, { event: "retention-check", count: waitingIn(waiting) }, { event: "compaction", count }]
  const ifIdle = sumOf(expired, (log) => between(Math.max(log.tierEnd, log.preview?.activeOffset ?? 0), goneOf(log)))
  const trusted = waiting.filter(({ preview }) => !preview?.isInDoubt)
  const times = trusted.map(({ preview }) => preview?.nextExpiryMs ?? -1)
  // New records, and not time, push a segment beyond a limit on the size.
  const isTimed = threat.bytes === undefined && times.every((ms) => ms >= 0)
  return [
    atOnce,
    {
      event: "undo-delay",
      count: sumOf(expired, (log) => goneOf(log) - log.tierEnd),
      ...(ifIdle > 0 && { ifIdle }),
      afterMs: longest(previews.map(({ undoMs }) => undoMs))
    },
    { event: "segment-expiry", count: waitingIn(trusted), ...(isTimed && { afterMs: longest(times) }) },
    { event: "retention-check", count: countOf(merging) },
    { event: "clock-trusted", count: waitingIn(waiting) - waitingIn(trusted) },
    { event: "compaction", count: soon, afterMs: longest(previews.map(({ cleanerBackoffMs }) => cleanerBackoffMs)) },
    { event: "segment-end", count: count - soon }
  ]
}

function idleNote({ count, ifIdle }: Part): string {
  if (ifIdle === undefined) return ""
  const which = ifIdle === count ? "that" : `${digits(ifIdle)} of them`
  return ` New records can delay ${which} until the partition's last segment has closed (segment.ms) and expired.`
}

function timeOf(part: Part, { threat, expired = [] }: Loss): string {
  const { event, afterMs } = part
  const time = durationInWords(afterMs ?? 0)
  switch (event) {
    case "change":
      return "will be deleted at once."
    case "undo-delay":
      return `will be deleted ${time} after the change, unless it is undone.${idleNote(part)}`
    case "segment-expiry": {
      const condition = threat.bytes === undefined ? "has expired" : "is beyond the limit"
      const when = afterMs === undefined ? "" : `, within ${time} if it gets no more records`
      return `will stay until the whole segment ${condition}${when}. To delete them sooner, use "topic delete-records".`
    }
    case "clock-trusted":
      return 'will stay while the node doubts its clock. See "cluster accept-clock".'
    case "retention-check":
      return expired.some(mayMerge)
        ? "can be deleted from now on. Compaction may merge their segments with newer ones, so the number is an upper bound."
        : "can be deleted from the broker's next retention check on. It deletes only whole segments, and does not report them, so the number is an upper bound."
    case "compaction":
      return afterMs === undefined
        ? "can be deleted from the broker's next compaction on. It takes only closed segments, so the number is an upper bound."
        : `will be deleted by the next compaction, which starts within ${time}.`
    case "segment-end":
      return "will stay until a later compaction, which takes only closed segments (segment.ms, segment.bytes), and keeps tombstones for delete.retention.ms."
    default:
      return unreachable(event)
  }
}

/** Under a limit on the size, the count of the waiting records takes all records to have the same size. */
const isEstimate = ({ event }: Part, { threat }: Loss): boolean =>
  threat.bytes !== undefined && event === "segment-expiry"

/** Returns a sentence for each part. A single part needs no number of its own. */
function timesOf(parts: ReadonlyArray<Part>, count: number, loss: Loss): string {
  if (parts.length === 1) return `${count === 1 ? "It" : "They"} ${timeOf(parts[0]!, loss)}`
  const subjectOf = (part: Part): string => `${isEstimate(part, loss) ? "About " : ""}${digits(part.count)}`
  return parts.map((part) => `${subjectOf(part)} ${timeOf(part, loss)}`).join(" ")
}

/** How much is known of the records that a topic loses. */
type Coverage =
  /** The topic's offsets could not be read. */
  | "unknown"
  | "empty-topic"
  /** All records were considered, and none goes yet. */
  | "none-yet"
  /** None of the considered records goes, but others were not considered. */
  | "none-found"
  /** Some records go, and others were not considered. */
  | "partial"
  | "complete"

function coverageOf({ total, expired, compacted }: Loss, count: number): Coverage {
  if (total === undefined) return "unknown"
  if (total === 0) return "empty-topic"
  const isConsidered = expired !== undefined && compacted?.isComplete === true
  if (count === 0) return isConsidered ? "none-yet" : "none-found"
  return isConsidered ? "complete" : "partial"
}

/** Returns the part of an effect that is about the present records. */
function presentLossOf(loss: Loss): Pick<PlanEffect, "text" | "count" | "when" | "isBound"> {
  const { total = 0, expired = [], compacted } = loss
  const count = countOf(expired) + (compacted?.count ?? 0)
  const when = partsOf(loss).filter((part) => part.count > 0)
  assert(count === 0 || when.length > 0, "records that go must have a time")
  const records = `at most ${counted(total, "record")}`
  const times = timesOf(when, count, loss)
  const coverage = coverageOf(loss, count)
  switch (coverage) {
    case "unknown":
      return { text: "The number of such records is unknown." }
    case "empty-topic":
      return { text: "It has no records now.", count: 0 }
    case "none-yet":
      return { text: `It has ${records}, and none will be deleted yet.`, count: 0 }
    case "none-found":
      return { text: `That may apply to any of its records. It has ${records}.` }
    case "partial":
      return {
        text: `That affects up to ${digits(count)} of ${records}, and maybe more that were not counted. ${times}`
      }
    case "complete": {
      const isEstimated = when.some((part) => isEstimate(part, loss))
      const lacksSegments =
        expired.some(({ preview }) => preview === undefined) || when.some(({ event }) => event === "retention-check")
      const text = `That affects ${isEstimated ? "about" : "up to"} ${digits(count)} of ${records}. ${times}`
      return isEstimated || lacksSegments ? { text, count, when, isBound: true } : { text, count, when }
    }
    default:
      return unreachable(coverage)
  }
}

export function lossEffect(loss: Loss): PlanEffect {
  const { topic, threat, total, expired = [] } = loss
  const { text: now, count, ...timing } = presentLossOf(loss)
  const isHeld = threat.ms !== undefined && expired.some(({ preview }) => (preview?.heldOffset ?? -1) >= 0)
  const text = `From now on, topic ${topic} will delete ${threat.text}. ${now}${isHeld ? " Unfinished jobs do not expire by age." : ""}`
  return { kind: "records", topic, count, total, text, ...timing }
}

export const dependsOnIdle = (effects: ReadonlyArray<PlanEffect>): boolean =>
  effects.some(({ when = [] }) => when.some(({ ifIdle }) => ifIdle !== undefined))

/** The configs of one node reach only its own replicas, which need not be the ones that consumers read. */
export const onFollower = (effect: PlanEffect, node: string): PlanEffect =>
  effect.count === 0
    ? effect
    : {
        ...effect,
        isBound: true,
        text: `${effect.text} That counts the replicas on node ${node}. Another leader keeps its records, but they are gone if node ${node} takes over.`
      }

/** Returns how many of the effects' records go without a further event, such as the end of a segment. */
export const soonOf = (effects: ReadonlyArray<PlanEffect>): number =>
  sumOf(effects.flatMap(({ when = [] }) => when).filter(isSoon), ({ count = 0 }) => count)
