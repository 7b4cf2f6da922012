/** States how many records a topic will lose to a change of configs, and when. It is pure. */
import { durationInWords } from "@chronik-effect/core/config/RetentionChange.ts"
import { countOf } from "../engine/Logs.ts"
import { counted, digits, type PlanEffect, present, sumOf } from "../engine/Plan.ts"
import type { Expired, Loss } from "./Losses.ts"

type Part = NonNullable<PlanEffect["when"]>[number] & { readonly count: number }

/** Whether a part follows the change by itself, and soon. */
const isSoon = ({ event, afterMs }: Omit<Part, "count">): boolean =>
  event === "change" || (afterMs !== undefined && (event === "undo-delay" || event === "compaction"))

const between = (start: number, end: number): number => Math.max(0, end - start)

/** Returns the end of the records that are gone when the undo delay ends. */
const goneOf = ({ tierEnd, end, preview }: Expired): number =>
  Math.max(tierEnd, Math.min(end, preview?.expiredOffset ?? 0))

/** A new compaction does not wait for the undo delay, and can merge expired segments with newer ones. */
const mayMerge = ({ preview }: Expired): boolean =>
  preview !== undefined && preview.compactedOffset > preview.expiredOffset

function partsOf({ threat, expired: all = [], compacted }: Loss): ReadonlyArray<Part> {
  const { count = 0, soon = 0 } = compacted ?? {}
  const previews = all.flatMap(({ preview }) => preview ?? [])
  const merging = threat.compacts ? all.filter(mayMerge) : []
  const expired = threat.compacts ? all.filter((log) => !mayMerge(log)) : all
  const atOnce = { event: "change", count: sumOf(expired, ({ start, tierEnd }) => between(start, tierEnd)) }
  const waiting = expired.filter((log) => goneOf(log) < log.end)
  const waitingIn = (logs: ReadonlyArray<Expired>): number => sumOf(logs, (log) => log.end - goneOf(log))
  const longest = (times: ReadonlyArray<number>): number => times.reduce((a, b) => Math.max(a, b), 0)
  if (previews.length === 0)
    return [atOnce, { event: "retention-check", count: waitingIn(waiting) }, { event: "compaction", count }]
  const ifIdle = sumOf(expired, (log) => between(Math.max(log.tierEnd, log.preview?.activeOffset ?? 0), goneOf(log)))
  const trusted = waiting.filter(({ preview }) => !preview?.isInDoubt)
  const times = trusted.map(({ preview }) => preview?.nextExpiryMs ?? -1)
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

const SOONER = 'To delete them sooner, use "topic delete-records".'

function timeOf({ event, afterMs, count, ifIdle = 0 }: Part, { threat, expired = [] }: Loss): string {
  const time = durationInWords(afterMs ?? 0)
  if (event === "change") return "will be deleted at once."
  if (event === "compaction" && afterMs === undefined)
    return "can be deleted from the broker's next compaction on. It takes only closed segments, so the number is an upper bound."
  if (event === "compaction") return `will be deleted by the next compaction, which starts within ${time}.`
  if (event === "clock-trusted") return 'will stay while the node doubts its clock. See "cluster accept-clock".'
  if (event === "segment-end")
    return "will stay until a later compaction, which takes only closed segments (segment.ms, segment.bytes), and keeps tombstones for delete.retention.ms."
  if (event === "retention-check" && expired.some(mayMerge))
    return "can be deleted from now on. Compaction may merge their segments with newer ones, so the number is an upper bound."
  if (event === "retention-check")
    return "can be deleted from the broker's next retention check on. It deletes only whole segments, and does not report them, so the number is an upper bound."
  if (event === "undo-delay") {
    const which = ifIdle === count ? "that" : `${digits(ifIdle)} of them`
    const unless =
      ifIdle > 0
        ? ` New records can delay ${which} until the partition's last segment has closed (segment.ms) and expired.`
        : ""
    return `will be deleted ${time} after the change, unless it is undone.${unless}`
  }
  const condition = threat.bytes === undefined ? "has expired" : "is beyond the limit"
  const when = afterMs === undefined ? "" : `, within ${time} if it gets no more records`
  return `will stay until the whole segment ${condition}${when}. ${SOONER}`
}

/** The effect has no count unless all records were considered. */
export function lossEffect(loss: Loss): PlanEffect {
  const { topic, threat, total, expired, compacted } = loss
  const isHeld = threat.ms !== undefined && expired?.some(({ preview }) => (preview?.heldOffset ?? -1) >= 0)
  const effect = (now: string, count?: number): PlanEffect => ({
    kind: "records",
    topic,
    count,
    total,
    text: `From now on, topic ${topic} will delete ${threat.text}. ${now}${isHeld ? " Unfinished jobs do not expire by age." : ""}`
  })
  if (total === undefined) return effect("The number of such records is unknown.")
  if (total === 0) return effect("It has no records now.", 0)
  const records = `at most ${counted(total, "record")}`
  const count = countOf(expired ?? []) + (compacted?.count ?? 0)
  if (count === 0)
    return expired && compacted?.isComplete
      ? effect(`It has ${records}, and none will be deleted yet.`, 0)
      : effect(`That may apply to any of its records. It has ${records}.`)
  const when = partsOf(loss).filter((part) => part.count > 0)
  const isEstimate = (part: Part): boolean => threat.bytes !== undefined && part.event === "segment-expiry"
  const subjectOf = (part: Part): string =>
    when.length === 1 ? (count === 1 ? "It" : "They") : `${isEstimate(part) ? "About " : ""}${digits(part.count)}`
  const times = when.map((part) => `${subjectOf(part)} ${timeOf(part, loss)}`).join(" ")
  if (expired === undefined || !compacted?.isComplete)
    return effect(`That affects up to ${digits(count)} of ${records}, and maybe more that were not counted. ${times}`)
  const isBound =
    expired.some(({ preview }) => preview === undefined) ||
    when.some((part) => isEstimate(part) || part.event === "retention-check")
  const amount = `${when.some(isEstimate) ? "about " : "up to "}${digits(count)}`
  return {
    ...effect(`That affects ${amount} of ${records}. ${times}`, count),
    when,
    ...(isBound && { isBound })
  }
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
  sumOf(present(effects.flatMap(({ when = [] }) => when.map((part) => isSoon(part) && part))), ({ count = 0 }) => count)
