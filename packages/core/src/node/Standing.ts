/**
 * What a replica may do for clients while a fault lasts (rule 48). Every request path asks `standingOf`.
 *
 * Kafka's clients look for another node only after an error, and some send no leader epoch that could expose a stale
 * node. So a replica that cannot make progress must send them away:
 * - It says that a log has nothing new only if it would have learned of new records.
 * - It holds no write that it knows it cannot commit.
 *
 * The standing only selects errors. It never makes a record visible or committed, so stale facts cost no data.
 */
import { assert, unreachable } from "../base/Assert.ts"

/**
 * A node's contact with the controller.
 * - `kept`: it has a session, and current metadata.
 * - `lost`: its session has just expired. That also happens to a healthy node while the controller is replaced.
 * - `cut-off`: it has found no controller in a further session timeout, so other nodes have had time to take over.
 * - `cannot-follow`: it has a session, but its disk keeps it from applying metadata. It resigns from the partitions that
 *   another node can lead (`OwnDisk`), so those that it still leads have no other leader.
 */
export type Contact = "kept" | "lost" | "cut-off" | "cannot-follow"

/** Whether the other nodes have newer metadata than this one, and will keep that lead. */
export const hasStaleMetadata = (contact: Contact): boolean => contact === "cut-off" || contact === "cannot-follow"

/** Whether a node may accept a change to the metadata. A fenced node has no session, but can still forward one. */
export const acceptsChanges = (contact: Contact, knowsController: boolean): boolean =>
  !hasStaleMetadata(contact) || (contact === "cut-off" && knowsController)

/**
 * Derives the `Contact` from what the node observes. The further session timeout starts when the node notices the loss,
 * so a process that was paused does not send its clients away before it has tried to reach the controller.
 */
export class ContactWatch {
  readonly #sessionMs: number
  #noticedMs: number | undefined

  constructor(sessionMs: number) {
    this.#sessionMs = sessionMs
  }

  observe(nowMs: number, node: { readonly hasSession: boolean; readonly cannotFollow: boolean }): Contact {
    if (node.hasSession) {
      this.#noticedMs = undefined
      return node.cannotFollow ? "cannot-follow" : "kept"
    }
    this.#noticedMs ??= nowMs
    assert(nowMs >= this.#noticedMs, "the clock must be monotonic")
    return nowMs - this.#noticedMs < this.#sessionMs ? "lost" : "cut-off"
  }
}

/**
 * | Standing | Committed records | "Nothing new" | Writes that wait for a commit |
 * |---|---|---|---|
 * | `leading` | Served | Said | Held |
 * | `blocked` | Served | Said, because no other replica can commit either | Failed |
 * | `cut-off` | Served, so that the last node stays readable | Not said | Failed |
 * | `following` | Served | Said | None |
 * | `behind` | Left to the leader | Not said | None |
 */
export type Standing = "leading" | "blocked" | "cut-off" | "following" | "behind"

export interface StandingFacts {
  readonly isLeader: boolean
  readonly contact: Contact
  /** Whether the partition has no other replica, so that no other node can have become its leader. */
  readonly isOnlyReplica: boolean
  /** On a leader: whether enough replicas can store records for a commit. */
  readonly hasQuorum: boolean
  /** On a follower: whether its disk works, it is in sync, and it has not lost its leader. */
  readonly receivesRecords: boolean
}

/** Reads only the facts that it needs, so they may be getters. */
export const standingOf = (facts: StandingFacts): Standing => {
  const { contact } = facts
  // The facts about a follower come from its metadata, and prove nothing once that may be stale.
  if (!facts.isLeader) return contact === "kept" && facts.receivesRecords ? "following" : "behind"
  if (contact === "cut-off" && !facts.isOnlyReplica) return "cut-off"
  return facts.hasQuorum ? "leading" : "blocked"
}

/** Whether the replica may tell a client where its log ends, or that there is nothing new. */
export const knowsEnd = (standing: Standing): boolean => {
  switch (standing) {
    case "leading":
    case "blocked":
    case "following":
      return true
    case "cut-off":
    case "behind":
      return false
    default:
      return unreachable(standing)
  }
}
