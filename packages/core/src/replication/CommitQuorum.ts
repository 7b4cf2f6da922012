/**
 * Quorum arithmetic: computes how much of a leader's log is committed (rules 6, 17 and 26). Only the counted replicas
 * matter: all replicas except those that are still being added.
 */
import { assert } from "../base/Assert.ts"

export const majorityOf = (counted: number): number => Math.floor(counted / 2) + 1

/**
 * Returns the commit quorum Q, the number of replicas that must hold a record durably. Q is at least a majority,
 * whatever `minInSync` says (rule 26), and at most the number of replicas. So with fewer replicas than `minInSync`, an
 * acks=all append is rejected, as in Kafka, but an acks=1 append still commits and can be read.
 */
export const quorumOf = (counted: number, minInSync: number): number =>
  Math.min(counted, Math.max(majorityOf(counted), minInSync))

/** The offset used when too few replicas have the leader's epoch start record. */
export const NOT_HELD = -1

export interface Held {
  /**
   * The offset up to which a majority has the log, including the leader's epoch start record. `NOT_HELD` if no majority
   * has that record.
   */
  readonly byMajority: number
  /** The same offset for Q replicas. */
  readonly byQuorum: number
}

/**
 * Returns the `rank`-th largest offset (1 is the largest), or `NOT_HELD` if there are too few. The function does not
 * allocate, because it runs for every acknowledgement.
 */
export const nthLargest = (offsets: ReadonlyArray<number>, rank: number): number => {
  for (let i = 0; i < offsets.length; i++) {
    const offset = offsets[i]!
    let greater = 0
    let notLess = 0
    for (let k = 0; k < offsets.length; k++) {
      const other = offsets[k]!
      if (other > offset) greater++
      if (other >= offset) notLess++
    }
    if (greater < rank && rank <= notLess) return offset
  }
  return NOT_HELD
}

/**
 * Computes how much of the log a majority and a quorum hold. `offsets` has one entry per counted replica: the offset up
 * to which it durably has the leader's log, or `NOT_HELD` if it lacks the leader's epoch start record. An offset alone
 * would not show that a replica has that record, which takes up no offset (rule 1).
 */
export function heldBy(offsets: ReadonlyArray<number>, minInSync: number): Held {
  const held = {
    byMajority: nthLargest(offsets, majorityOf(offsets.length)),
    byQuorum: nthLargest(offsets, quorumOf(offsets.length, minInSync))
  }
  assert(held.byQuorum <= held.byMajority, "a majority must hold everything that a quorum holds")
  return held
}

/**
 * Limits `held` to what a majority of the next replica set also holds, while a change to the set is pending (rule 36).
 * `next` has that set's offsets, in the same form as for `heldBy`.
 */
export const heldJointly = (held: Held, next: ReadonlyArray<number>): Held => {
  const byNext = nthLargest(next, majorityOf(next.length))
  return { byMajority: Math.min(held.byMajority, byNext), byQuorum: Math.min(held.byQuorum, byNext) }
}

/**
 * Returns the committed offset (rule 6). Once a majority has the epoch start record, everything before it is committed;
 * the record acts like the no-op entry of a Raft term (Raft section 5.4.2). Later records need Q replicas.
 */
export const committedBy = (held: Held, epochStartOffset: number): number =>
  held.byMajority === NOT_HELD ? NOT_HELD : Math.max(epochStartOffset, held.byQuorum)
