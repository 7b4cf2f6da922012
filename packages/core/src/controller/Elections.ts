/**
 * Partition leader elections. The controller asks the replicas for a promise: each replica durably agrees to reject
 * leader epochs below the new one, and returns its log position. The controller then chooses a leader, and proposes all
 * results of one event-loop tick as one command. Only counted replicas take part. These are the replicas that count
 * toward a quorum, unlike learners, which are still copying the log.
 *
 * | rule | implemented in |
 * |---|---|
 * | 11 a promise request names the metadata offset that it is based on | `ControllerContext.takeDue` |
 * | 12 a promise above the image's epoch means an open election | `TrackedPartition.promised`, `#isNeeded` |
 * | 13 used-up epochs are skipped; decisions use only the committed image | `#open`, `#onRejected` |
 * | 14 a candidate must be as up to date as a majority; a transfer's target goes first | `LeaderSelection` |
 * | 15 a leader without a quorum is replaced, with backoff | `#mustReplaceLeader` |
 * | 18 a replica takes part only with the disk that the image records for it | `Electorate.liveReplicas`, `#isValidResponse`, `Electorate.candidates` |
 * | 19 a leader that has registered again must be re-elected | `Electorate.leaderIsLost` |
 * | 21 unclean elections: by config after a wait, or on request | `#decideUnclean`, `requestUnclean` |
 * | a failed replica leads only as a last resort | `#mustReplaceLeader`, `Electorate.candidates` |
 * | a stopped replica counts as a lost disk | `Electorate.isLost` |
 * | 26 a majority of the counted replicas is required | `LeaderSelection` |
 *
 * Elections that start in the same tick share a round and its deadlines, so hundreds of partitions need only two
 * timers. An election ends when the metadata image changes, not when its command is proposed. The command flags an
 * unclean election. By design, the next controller needs no state from here: the replicas store their promises and
 * report them.
 */
import { assert } from "../base/Assert.ts"
import type { PartitionOp } from "../metadata/Command.ts"
import { countedReplicas, majorityOf } from "../metadata/Replicas.ts"
import type { ReplicaId } from "../replication/AppendRequest.ts"
import type { ControllerContext } from "./ControllerContext.ts"
import type { Electorate } from "./Electorate.ts"
import { failureOf } from "./Failures.ts"
import { choose, chooseAmongAll, chooseUnclean, type Promised } from "./LeaderSelection.ts"
import type { PromiseResponse } from "./Messages.ts"
import type { Election, Round, TrackedPartition } from "./PartitionTable.ts"
import { Revisit } from "./Revisit.ts"
import { RoundClock } from "./Round.ts"

/**
 * How long a request for an unclean election stays valid. It expires because the operator decided based on the replicas
 * that were up at the time.
 */
const UNCLEAN_REQUEST_MS = 10_000
/** The number of rounds that an election waits for a slow target of a transfer, about 6 s. */
const SLOW_TARGET_ATTEMPTS = 6

export class Elections {
  readonly #work: ControllerContext
  readonly #electorate: Electorate
  readonly #clock: RoundClock
  /** The round shared by the elections that open in this tick. */
  #currentRound: Round | undefined
  /** Elections to retry after a lost or rejected command, and partitions that are waiting for their backoff. */
  readonly #retry: Revisit<TrackedPartition>
  readonly #awaitingBackoff: Revisit<TrackedPartition>
  /** Leaderless partitions with too few live replicas for an election. They will be marked offline. */
  readonly #offline: Revisit<TrackedPartition>
  /**
   * Elections waiting because of `electionsMax`. A timed-out election frees its slot, so an unresponsive replica does
   * not block others for long.
   */
  readonly #queued = new Set<TrackedPartition>()
  /** The target of each partition's last transfer, if its promise came too late for the election. */
  readonly #slowTargets = new WeakMap<TrackedPartition, number>()

  constructor(work: ControllerContext, electorate: Electorate) {
    this.#work = work
    this.#electorate = electorate
    this.#clock = new RoundClock(work.options)
    this.#retry = new Revisit(work.options.retryMs)
    this.#awaitingBackoff = new Revisit(work.options.quorumBackoffMs)
    this.#offline = new Revisit(work.options.electionTimeoutMs)
  }

  clear(): void {
    this.#clock.clear()
    this.#queued.clear()
    this.#currentRound = undefined
    for (const revisit of [this.#retry, this.#awaitingBackoff, this.#offline]) revisit.clear()
  }

  /** Drops all state of a deleted partition. */
  forget(tracked: TrackedPartition): void {
    this.#close(tracked)
    this.#queued.delete(tracked)
    for (const revisit of [this.#retry, this.#awaitingBackoff, this.#offline]) revisit.delete(tracked)
  }

  /** Decides the next step for a partition whose state has changed. */
  review(tracked: TrackedPartition): void {
    const { election } = tracked
    if (election !== undefined) {
      const { leaderEpoch, configVersion } = tracked.image
      if (election.leaderEpoch === leaderEpoch && election.configVersion === configVersion) {
        if (election.round !== undefined) this.#advance(tracked, election, election.round)
        return
      }
      // The image has changed: the election was decided, or its replica set is out of date.
      this.#close(tracked)
    }
    const lost = this.#electorate.leaderIsLost(tracked)
    if (!lost) tracked.leaderlessSinceMs = undefined
    else tracked.leaderlessSinceMs ??= this.#work.nowMs
    if (this.#electorate.hasRestarted(tracked)) {
      // Reports from the leader's previous process do not apply to the new process.
      tracked.lacking = false
    }
    if (this.#retry.has(tracked) || !this.#isNeeded(tracked, lost)) return
    if (lost && this.#clock.firstAttempts >= this.#work.options.electionsMax) {
      this.#queued.add(tracked)
      return
    }
    const live = this.#electorate.liveReplicas(tracked)
    if (this.#hasEnoughReplicas(tracked, live, lost)) this.#open(tracked, live)
    else if (lost && tracked.image.leader !== -1) this.#offline.add(this.#work.nowMs, tracked)
  }

  /**
   * Returns whether the partition needs an election. A leadership transfer needs one as soon as the leader has paused
   * appends.
   */
  #isNeeded(tracked: TrackedPartition, lost: boolean): boolean {
    if (lost) return true
    // Rule 12: a replica has promised a higher epoch than the image has, so it rejects the current leader. An election
    // resolves that.
    if (tracked.promised > tracked.image.leaderEpoch) return true
    if (tracked.transfer?.ready === true) return true
    return this.#electorate.isSkipped(tracked, tracked.image.leader) || this.#mustReplaceLeader(tracked)
  }

  /**
   * Returns whether to replace a live leader (rule 15). That happens only if the other replicas could do better, and
   * with exponential backoff so that leadership does not bounce between nodes. A leader that lacks a quorum first gets a
   * session timeout to withdraw its report, because it or its followers may only have been paused.
   */
  #mustReplaceLeader(tracked: TrackedPartition): boolean {
    const { leader } = tracked.image
    const hasFailed = failureOf(this.#work, tracked, leader) !== undefined
    if (!tracked.lacking && !hasFailed) return false
    if (!this.#electorate.hasHealthyMajorityWithout(tracked, leader)) return false
    const { nowMs, options } = this.#work
    const pauseMs = Math.min(options.quorumBackoffMs * 2 ** Math.min(tracked.forced, 16), options.quorumBackoffMsMax)
    if (nowMs - tracked.forcedAtMs > 2 * options.quorumBackoffMsMax) tracked.forced = 0
    const mayBePaused = !hasFailed && nowMs - tracked.lackingSinceMs < this.#work.sessionMs
    if (mayBePaused || nowMs - tracked.forcedAtMs < pauseMs) {
      this.#awaitingBackoff.add(nowMs, tracked)
      return false
    }
    tracked.forced++
    tracked.forcedAtMs = nowMs
    return true
  }

  /** Returns whether enough replicas are up for an election to succeed. An unclean election needs only one. */
  #hasEnoughReplicas(tracked: TrackedPartition, live: ReadonlyArray<ReplicaId>, lost: boolean): boolean {
    if (live.length >= this.#electorate.promisesNeeded(tracked)) return true
    return lost && live.length > 0 && (this.#isUncleanWanted(tracked) || this.#mayBeUnclean(tracked))
  }

  /** Allows one unclean election. Returns false if no replica is up. */
  requestUnclean(tracked: TrackedPartition): boolean {
    if (this.#electorate.liveReplicas(tracked).length === 0) return false
    tracked.wantsUncleanUntilMs = this.#work.nowMs + UNCLEAN_REQUEST_MS
    this.#work.urgent.add(tracked)
    return true
  }

  #isUncleanWanted({ wantsUncleanUntilMs }: TrackedPartition): boolean {
    return wantsUncleanUntilMs !== undefined && this.#work.nowMs < wantsUncleanUntilMs
  }

  #mayBeUnclean(tracked: TrackedPartition): boolean {
    const topic = this.#work.image.topicById(tracked.topicId)
    return topic !== undefined && this.#work.options.uncleanElection(topic)
  }

  #open(tracked: TrackedPartition, live: ReadonlyArray<ReplicaId>): void {
    const { leaderEpoch, configVersion } = tracked.image
    // Rule 13: go above every known promise, so that a used-up epoch is not requested again.
    const epoch = Math.max(leaderEpoch, tracked.promised) + 1
    if (this.#currentRound === undefined || this.#currentRound.open === 0) {
      this.#currentRound = this.#clock.start(this.#work.nowMs, 0, this.#work.random.fraction())
    }
    tracked.election = {
      epoch,
      leaderEpoch,
      configVersion,
      target: tracked.transfer?.ready === true ? tracked.transfer.target : undefined,
      asked: new Set(),
      positions: new Map(),
      round: this.#currentRound
    }
    this.#offline.delete(tracked)
    this.#clock.enter(this.#currentRound, tracked)
    this.#requestPromises(tracked, tracked.election, live)
  }

  #requestPromises(tracked: TrackedPartition, election: Election, replicas: ReadonlyArray<ReplicaId>): void {
    for (const { node } of replicas) {
      election.asked.add(node)
      this.#work.requestPromise(node, tracked, election.epoch)
    }
    if (replicas.length > 0) tracked.promised = Math.max(tracked.promised, election.epoch)
  }

  #close(tracked: TrackedPartition): void {
    const { election } = tracked
    tracked.election = undefined
    if (election?.round !== undefined) this.#clock.leave(election.round)
  }

  /** Closes the current round to new elections, and gives free slots to queued partitions. */
  endTick(): void {
    this.#currentRound = undefined
    let freeSlots = this.#work.options.electionsMax - this.#clock.firstAttempts
    for (const tracked of this.#queued) {
      if (freeSlots-- <= 0) return
      this.#queued.delete(tracked)
      this.#work.urgent.add(tracked)
    }
  }

  // --- responses

  onPromiseResponse(nodeId: number, response: PromiseResponse): void {
    const tracked = this.#work.partitions.get(response.topicId, response.partition)
    const election = tracked?.election
    if (
      tracked === undefined ||
      election?.round === undefined ||
      !this.#isValidResponse(tracked, election, nodeId, response)
    )
      return
    if (response.answer._tag === "Position") {
      // A replica with an epoch start record of this epoch or a later one would have rejected the request.
      if (response.answer.position.epoch >= election.epoch) return
      election.positions.set(nodeId, response.answer.position)
    } else if (response.answer._tag === "Refused") this.#onRejected(tracked, election, response.answer.promised)
    else return
    this.#work.urgent.add(tracked)
  }

  /**
   * Returns whether a response is valid: it must be for the requested epoch, and come from a counted replica with the
   * disk that the image records (rules 1 and 18).
   */
  #isValidResponse(tracked: TrackedPartition, election: Election, nodeId: number, response: PromiseResponse): boolean {
    if (response.epoch !== election.epoch || !election.asked.has(nodeId)) return false
    const replica = countedReplicas(tracked.image).find((one) => one.node === nodeId)
    return replica !== undefined && replica.directoryId === response.directoryId
  }

  /**
   * Handles a rejection (rule 13). The requested epoch is used up, so the election restarts with an epoch above the
   * replica's promise.
   */
  #onRejected(tracked: TrackedPartition, election: Election, promised: number): void {
    if (promised <= election.epoch) return
    tracked.promised = Math.max(tracked.promised, promised)
    this.#close(tracked)
  }

  /**
   * Records that a replica has promised this epoch (rule 12), and closes any election for a lower epoch, which would
   * only be rejected. Returns whether the promise was new.
   */
  onPromiseAhead(tracked: TrackedPartition, promised: number): boolean {
    if (promised <= tracked.promised) return false
    tracked.promised = promised
    const { election } = tracked
    if (election?.round !== undefined && promised > election.epoch) this.#close(tracked)
    return true
  }

  // --- deciding

  #advance(tracked: TrackedPartition, election: Election, round: Round): void {
    const counted = countedReplicas(tracked.image)
    const live = this.#electorate.liveReplicas(tracked)
    this.#requestPromises(
      tracked,
      election,
      live.filter(({ node }) => !election.asked.has(node))
    )
    const allResponded = live.every(
      ({ node }) => election.positions.has(node) || this.#electorate.isSkipped(tracked, node)
    )
    const needed = this.#electorate.promisesNeeded(tracked)
    const needsMajority = needed === majorityOf(counted.length)
    // Ignore replicas that were declared lost after they responded. Uncommitted records may put them ahead of all
    // remaining replicas.
    const considered = needsMajority ? counted : counted.filter((replica) => !this.#electorate.isLost(tracked, replica))
    const promised = this.#electorate.candidates(tracked, election, considered)
    if (promised.length < needed) {
      if (allResponded) this.#decideUnclean(tracked, election, promised)
      return
    }
    const preferred = tracked.image.replicas[0]!
    const chosen = needsMajority
      ? choose(counted.length, promised, preferred, election.target)
      : chooseAmongAll(promised, preferred)
    if (chosen === undefined) return
    if (!allResponded && this.#awaitsTarget(tracked, election, round))
      return this.#clock.startGrace(this.#work.nowMs, round)
    if (allResponded || round.graceEnded || chosen.node === election.target)
      this.#elect(tracked, election, chosen, false)
    else this.#clock.startGrace(this.#work.nowMs, round)
  }

  /**
   * Returns whether to wait for the target of a transfer beyond the grace period. Writes wait too, so an election does
   * that only if the previous one has missed the same target. Otherwise a slow disk would fail every transfer.
   */
  #awaitsTarget(tracked: TrackedPartition, { target, positions }: Election, round: Round): boolean {
    if (target === undefined || positions.has(target) || this.#slowTargets.get(tracked) !== target) return false
    return (
      round.attempt < SLOW_TARGET_ATTEMPTS && this.#electorate.liveReplicas(tracked).some(({ node }) => node === target)
    )
  }

  /**
   * Holds an unclean election among the replicas that have responded (rule 21), either on request or, if the topic
   * allows it, after the waiting period.
   */
  #decideUnclean(tracked: TrackedPartition, election: Election, promised: ReadonlyArray<Promised>): void {
    if (!this.#isUncleanWanted(tracked)) {
      const since = tracked.leaderlessSinceMs
      if (since === undefined || this.#work.nowMs - since < this.#work.options.uncleanWaitMs) return
      if (!this.#mayBeUnclean(tracked)) return
    }
    const chosen = chooseUnclean(promised, tracked.image.replicas[0]!)
    if (chosen !== undefined) this.#elect(tracked, election, chosen, true)
  }

  #elect(tracked: TrackedPartition, election: Election, chosen: Promised, unclean: boolean): void {
    const needed = this.#electorate.promisesNeeded(tracked)
    assert(
      unclean || election.positions.size >= needed,
      "the replicas that promised must overlap every majority (rule 26)"
    )
    assert(
      chosen.electable && election.epoch > tracked.image.leaderEpoch,
      "an election must choose an electable replica and raise the epoch"
    )
    const { target, positions } = election
    if (target === undefined || positions.has(target)) this.#slowTargets.delete(tracked)
    else this.#slowTargets.set(tracked, target)
    const { isr } = tracked.image
    const isrAfter = unclean ? [chosen.node] : isr.includes(chosen.node) ? null : [...isr, chosen.node]
    this.#proposeEnd(tracked, chosen, unclean, isrAfter)
  }

  #proposeEnd(tracked: TrackedPartition, leader: ReplicaId, unclean: boolean, isr: ReadonlyArray<number> | null): void {
    const election = tracked.election!
    if (election.round !== undefined) this.#clock.leave(election.round)
    election.round = undefined
    this.#work.propose("Elections", tracked, {
      election: { leader: leader.node, leaderEpoch: election.epoch, unclean, directoryId: leader.directoryId },
      isr,
      ...this.#withoutLearners(tracked)
    })
  }

  /**
   * Drops the learners of a compacted partition, so that they are added again and start empty. A learner cannot
   * continue a partial copy from a new leader, which may have removed the tombstones for records that were already
   * copied.
   */
  #withoutLearners({ topicId, image }: TrackedPartition): Partial<PartitionOp> {
    const topic = this.#work.image.topicById(topicId)
    if (image.adding.length === 0 || topic === undefined || !this.#work.options.compacts(topic)) return {}
    return { replicas: image.replicas.filter((node) => !image.adding.includes(node)), adding: [] }
  }

  /**
   * Marks the partition offline, which needs no promises. Clients then wait, and an isolated leader learns that it no
   * longer leads.
   */
  #markOffline(tracked: TrackedPartition): void {
    const { leaderEpoch, configVersion } = tracked.image
    const epoch = tracked.election?.epoch ?? Math.max(leaderEpoch, tracked.promised) + 1
    tracked.election ??= {
      epoch,
      leaderEpoch,
      configVersion,
      target: undefined,
      asked: new Set(),
      positions: new Map(),
      round: undefined
    }
    this.#proposeEnd(tracked, { node: -1, directoryId: "" }, false, null)
  }

  /**
   * Schedules a retry if the election's command failed. A successful command changes the image, which ends the
   * election.
   */
  commandEnded(tracked: TrackedPartition, failed: boolean): void {
    if (!failed || tracked.deleted || tracked.election === undefined || tracked.election.round !== undefined) return
    tracked.election = undefined
    this.#retry.add(this.#work.nowMs, tracked)
  }

  // --- time

  tick(nowMs: number): void {
    for (;;) {
      const expired = this.#clock.popExpired(nowMs)
      if (expired === undefined) break
      if (expired.ended) this.#onTimeout(expired.round)
      else this.#onGraceEnded(expired.round)
    }
    for (const tracked of this.#offline.takeDue(nowMs)) {
      if (tracked.election !== undefined || !this.#electorate.leaderIsLost(tracked) || tracked.image.leader === -1)
        continue
      if (!this.#retry.has(tracked)) this.#markOffline(tracked)
    }
    for (const revisit of [this.#retry, this.#awaitingBackoff]) {
      for (const tracked of revisit.takeDue(nowMs)) this.#work.dirty.add(tracked)
    }
  }

  nextDeadline(): number {
    return Math.min(
      this.#clock.nextDeadline(),
      this.#retry.deadline,
      this.#awaitingBackoff.deadline,
      this.#offline.deadline
    )
  }

  #onGraceEnded(round: Round): void {
    for (const tracked of round.members) if (tracked.election?.round === round) this.#work.urgent.add(tracked)
  }

  /** Repeats the request to the replicas that have not responded, in a new round with a longer timeout. */
  #onTimeout(round: Round): void {
    const { nowMs, random, options } = this.#work
    let next: Round | undefined
    for (const tracked of round.members) {
      const { election } = tracked
      if (election?.round !== round) continue
      const counted = countedReplicas(tracked.image)
      this.#decideUnclean(tracked, election, this.#electorate.candidates(tracked, election, counted))
      if (election.round === undefined) continue
      const lost = this.#electorate.leaderIsLost(tracked)
      if (lost && tracked.image.leader !== -1 && round.attempt + 1 >= options.offlineAttempts) {
        this.#markOffline(tracked)
        continue
      }
      const live = this.#electorate.liveReplicas(tracked)
      if (!this.#hasEnoughReplicas(tracked, live, lost)) {
        // The election reopens when a node comes back. Until then it costs nothing.
        this.#close(tracked)
        continue
      }
      next ??= this.#clock.start(nowMs, round.attempt + 1, random.fraction())
      this.#clock.leave(round)
      this.#clock.enter(next, tracked)
      election.round = next
      next.graceEnded ||= round.graceEnded
      // The grace period ended together with the round. Review now, because a live but unresponsive replica would never
      // trigger another review.
      if (round.graceEnded) this.#work.urgent.add(tracked)
      this.#requestPromises(
        tracked,
        election,
        live.filter(({ node }) => !election.positions.has(node))
      )
    }
  }
}
