/**
 * Remembers what triggered the last rebalances of a node's groups. Nothing of this is stored.
 *
 * **Bounds** It keeps the `GROUPS_MAX` groups that rebalanced last, `REBALANCES_MAX` rebalances of each, and
 * `TRIGGERS_MAX` triggers of each rebalance. Text from a client is cut to `TEXT_LENGTH_MAX` characters.
 */
import { printable, shortened } from "../../base/Printable.ts"
import { plural } from "../../text/Plural.ts"

const GROUPS_MAX = 1_000
const REBALANCES_MAX = 5
const TRIGGERS_MAX = 3
const TEXT_LENGTH_MAX = 128
/** A trigger whose rebalance has not ended by then belongs to one that another coordinator has ended. */
const PENDING_MS = 3_600_000

export const DEEDS = {
  joined: "joined",
  restarted: "restarted",
  rejoined: "asked to rejoin",
  resubscribed: "changed its subscription",
  left: "left",
  removed: "was removed by an operator",
  "session-expired": "sent no heartbeat until its session expired",
  "poll-interval-exceeded": "did not rejoin or give up its partitions within its poll interval",
  silent: "missed two heartbeats",
  returned: "sent heartbeats again",
  "topics-changed": "a subscribed topic got partitions, or was created or deleted"
} as const

export type TriggerKind = keyof typeof DEEDS

export interface Trigger {
  readonly kind: TriggerKind
  /** Absent if no member is the cause. */
  readonly member?: { readonly clientId: string; readonly clientHost: string } | undefined
  /** What the client gave as its reason (KIP-800). */
  readonly reason?: string | null | undefined
  /** Whether the last member of a share group has gone. No assignment follows, so the trigger ends its own rebalance. */
  readonly isLast?: boolean
}

export interface Rebalance {
  /** The generation, or the group epoch. */
  readonly epoch: number
  readonly ageMs: number
  /** The kind of the first trigger, or "unknown" if this coordinator has seen none. */
  readonly trigger: string
  /** It continues "because". It is empty without a trigger. */
  readonly cause: string
}

const safe = (text: string): string => shortened(printable(shortened(text, TEXT_LENGTH_MAX)), TEXT_LENGTH_MAX)

function triggerText({ kind, member, reason }: Trigger): string {
  if (member === undefined) return DEEDS[kind]
  const said = reason ? ` (its reason: ${safe(reason)})` : ""
  return `${safe(member.clientId) || "a client"} (${member.clientHost.replace(/^\//, "")}) ${DEEDS[kind]}${said}`
}

/** The triggers that end one epoch. */
interface Pending {
  readonly epoch: number
  readonly atMs: number
  readonly kind: TriggerKind
  readonly texts: Array<string>
  count: number
}

interface History {
  pending: Array<Pending>
  /** The newest is first. */
  ended: Array<Omit<Rebalance, "ageMs"> & { readonly atMs: number }>
}

function causeOf(pending: ReadonlyArray<Pending>): string {
  const texts = [...new Set(pending.flatMap((one) => one.texts))].slice(0, TRIGGERS_MAX)
  const more = pending.reduce((sum, { count }) => sum + count, 0) - texts.length
  return [...texts, ...(more > 0 ? [`${plural(more, "more change")} followed`] : [])].join(", and ")
}

export class Rebalances {
  /** In the order of their last change. */
  readonly #groups = new Map<string, History>()

  #touch(groupId: string): History {
    const key = shortened(groupId)
    const history = this.#groups.get(key) ?? { pending: [], ended: [] }
    this.#groups.delete(key)
    this.#groups.set(key, history)
    if (this.#groups.size > GROUPS_MAX) this.#groups.delete(this.#groups.keys().next().value!)
    return history
  }

  /** Notes a trigger that ends `epoch`. */
  trigger(groupId: string, epoch: number, trigger: Trigger, nowMs: number): void {
    const history = this.#touch(groupId)
    // A higher epoch is that of a deleted group with the same id.
    history.pending = history.pending.filter((one) => one.epoch <= epoch + 1 && nowMs - one.atMs < PENDING_MS)
    const last = history.pending.at(-1)
    const joinsLast = last !== undefined && (last.epoch === epoch || history.pending.length >= TRIGGERS_MAX)
    const pending = joinsLast ? last : { epoch, atMs: nowMs, kind: trigger.kind, texts: [], count: 0 }
    if (!joinsLast) history.pending.push(pending)
    if (pending.count++ < TRIGGERS_MAX) pending.texts.push(triggerText(trigger))
    if (trigger.isLast) this.end(groupId, epoch + 1, nowMs)
  }

  /** Notes that the assignment of `epoch` is committed, and returns the cause. Later triggers wait for the next one. */
  end(groupId: string, epoch: number, nowMs: number): string {
    const history = this.#touch(groupId)
    const own = history.pending.filter((one) => one.epoch < epoch && nowMs - one.atMs < PENDING_MS)
    history.pending = history.pending.filter((one) => one.epoch >= epoch)
    // A change of the protocol writes the same epoch again.
    if (own.length === 0 && history.ended[0]?.epoch === epoch) return ""
    const ended = { epoch, atMs: nowMs, trigger: own[0]?.kind ?? "unknown", cause: causeOf(own) }
    history.ended = [ended, ...history.ended].slice(0, REBALANCES_MAX)
    return ended.cause
  }

  /** Returns the cause of the rebalance in progress, or else that of the last one. */
  causeOf(groupId: string): string {
    const { pending = [], ended = [] } = this.#groups.get(shortened(groupId)) ?? {}
    return pending.length > 0 ? causeOf(pending) : (ended[0]?.cause ?? "")
  }

  /** Returns the last rebalances, the newest first. One that is in progress has the epoch -1. */
  of(groupId: string, nowMs: number): ReadonlyArray<Rebalance> {
    const { pending = [], ended = [] } = this.#groups.get(shortened(groupId)) ?? {}
    const open = pending
      .slice(0, 1)
      .map(({ kind, atMs }) => ({ epoch: -1, atMs, trigger: kind, cause: causeOf(pending) }))
    return [...open.filter(({ atMs }) => nowMs - atMs < PENDING_MS), ...ended].map(({ atMs, ...one }) => ({
      ...one,
      ageMs: Math.max(0, Math.round(nowMs - atMs))
    }))
  }

  forget(groupId: string): void {
    this.#groups.delete(shortened(groupId))
  }
}
