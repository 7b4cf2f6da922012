/**
 * Leader selection: picks the winner of an election from the replicas' log positions. Independent of time, nodes and
 * messages.
 */
import { assert } from "../base/Assert.ts"
import { majorityOf } from "../metadata/Replicas.ts"
import type { ReplicaId } from "../replication/AppendRequest.ts"
import { comparePositions, type OffsetAndEpoch } from "../replication/OffsetAndEpoch.ts"

/**
 * A candidate: a replica that counts toward the quorum and has promised to reject epochs below the election's epoch.
 */
export interface Promised extends ReplicaId {
  readonly position: OffsetAndEpoch
  /**
   * Whether the replica is up and has the directory that the metadata records for it. A leader must meet both
   * conditions.
   */
  readonly electable: boolean
  /** Whether the replica is a last resort: it lacked a quorum as leader (rule 15), or it is about to stop. */
  readonly avoided: boolean
  readonly inSync: boolean
}

/**
 * Chooses a leader (rule 14). `counted` is the number of replicas that count toward the quorum. A candidate is eligible
 * if its position is at or beyond the positions of a majority of them, itself included, so it has every record that a
 * quorum ever acknowledged. The target of a leadership transfer wins if it is eligible. Otherwise the highest position
 * wins. Ties go to the preferred replica, then to an in-sync replica, then to the first in order.
 *
 * `promised` is in order of preference. Returns undefined if no eligible candidate can lead.
 */
export const choose = (
  counted: number,
  promised: ReadonlyArray<Promised>,
  preferred: number,
  target: number | undefined
): Promised | undefined => {
  const majority = majorityOf(counted)
  assert(promised.length <= counted, "more promises than counted replicas")
  // Rule 26: never elect with fewer than a majority.
  if (promised.length < majority) return undefined
  const eligible = promised.filter((candidate) => {
    const reached = promised.filter((other) => comparePositions(other.position, candidate.position) <= 0)
    return candidate.electable && reached.length >= majority
  })
  const transferTarget = eligible.find((candidate) => candidate.node === target)
  return transferTarget ?? bestCandidate(eligible, preferred)
}

/**
 * Chooses a leader among all remaining replicas when the others are lost for good. The remaining replicas must overlap
 * every majority of the set, so the replica with the highest position has every acknowledged record. Returns undefined
 * if that replica cannot lead.
 */
export const chooseAmongAll = (promised: ReadonlyArray<Promised>, preferred: number): Promised | undefined => {
  const isAhead = (one: Promised) => promised.every((other) => comparePositions(other.position, one.position) <= 0)
  return bestCandidate(
    promised.filter((candidate) => candidate.electable && isAhead(candidate)),
    preferred
  )
}

/**
 * Chooses a leader for an unclean election (rule 21). Without a majority, no replica is known to have every
 * acknowledged record, so the highest reported position loses the least.
 */
export const chooseUnclean = (promised: ReadonlyArray<Promised>, preferred: number): Promised | undefined =>
  bestCandidate(
    promised.filter((candidate) => candidate.electable),
    preferred
  )

const bestCandidate = (candidates: ReadonlyArray<Promised>, preferred: number): Promised | undefined => {
  const wanted = candidates.filter((candidate) => !candidate.avoided)
  const pool = wanted.length > 0 ? wanted : candidates
  const score = (candidate: Promised) => (candidate.node === preferred ? 2 : candidate.inSync ? 1 : 0)
  let found: Promised | undefined
  for (const candidate of pool) {
    const order = found === undefined ? 1 : comparePositions(candidate.position, found.position)
    if (order > 0 || (order === 0 && score(candidate) > score(found!))) found = candidate
  }
  return found
}
