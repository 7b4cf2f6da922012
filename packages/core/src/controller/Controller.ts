/**
 * The cluster controller. It decides which nodes are up, which node leads each partition, and which replicas a
 * partition has. It is a pure state machine: it takes heartbeats, responses and committed metadata, and produces
 * commands, promise requests and leadership transfer requests. A promise request asks a replica to reject older leader
 * epochs from now on and to report its log position.
 *
 * The controller is active only on the leader of the metadata log. The metadata image is its only source of truth. The
 * controller proposes each decision as a command that names the state it was based on, and the decision takes effect
 * only once that command is applied. All other state is volatile: nodes report it again to the next controller, so a
 * failover loses nothing.
 *
 * By design, the controller knows no client offsets, does no I/O, has no timer of its own, and never decides whether
 * records are safe. The replicas decide that (`core/replication`).
 *
 * **Usage** Pass in all pending inputs, call `ready()` until it returns undefined (other work may run between calls),
 * then set one timer for `nextDeadline()`. Also call `tick` in every heartbeat interval, or the time counts as a pause.
 * Pass in pending heartbeats before calling `tick` (rule 16). Propose each
 * command from `ready()` to the metadata log. Once the command is applied, call `applied` and then `commandEnded` with
 * its result. If the log drops the command, the result is "lost". Promise and transfer requests may be lost in transit.
 *
 * | rules | module |
 * |---|---|
 * | 16, 20, 46, 47 sessions and incarnations (process runs) | `Liveness` |
 * | 11, 12, 13, 15, 18, 19, 21, 26 elections | `Elections`, with its timers in `Round` |
 * | 14, 26 leader selection | `LeaderSelection` |
 * | 14 leadership transfer, draining, preferred replicas | `LeaderBalancer` |
 * | decommissioning nodes | `Decommission` |
 * | topics with too few replicas | `ReplicationIncrease` |
 * | 17, 18 replica set changes | `ReassignmentPlan` (which step), `Reassignment` (when) |
 * | 30 reports, and dropping stale reports | `Reports`, `InSync`, `PartitionTable` |
 * | 13, 17, 18, 19, 30 preconditions of commands | `metadata/ReplayPartitions`, `metadata/ReplayNodes` |
 */
import { assert } from "../base/Assert.ts"
import type { Prng } from "../base/Prng.ts"
import { preferredReplicaOf } from "../metadata/ListedReplicas.ts"
import type { MetadataDelta } from "../metadata/MetadataDelta.ts"
import type { CommandResult, MetadataImage, TopicImage } from "../metadata/MetadataImage.ts"
import { ErrorCode } from "../model/ErrorCode.ts"
import type { ReplicaId } from "../replication/AppendRequest.ts"
import { ControllerContext } from "./ControllerContext.ts"
import type { ControllerOptions } from "./ControllerOptions.ts"
import { Decommission } from "./Decommission.ts"
import { Elections } from "./Elections.ts"
import { Electorate } from "./Electorate.ts"
import { reviewInSync } from "./InSync.ts"
import { LeaderBalancer } from "./LeaderBalancer.ts"
import { Liveness } from "./Liveness.ts"
import type {
  ControllerReady,
  HeartbeatResponse,
  NodeHeartbeat,
  OperatorResponse,
  PromiseResponse
} from "./Messages.ts"
import type { Election, Intent, TrackedPartition } from "./PartitionTable.ts"
import { Reassignment } from "./Reassignment.ts"
import { cancelledTarget } from "./ReassignmentPlan.ts"
import { ReplicationIncrease } from "./ReplicationIncrease.ts"
import { Reports } from "./Reports.ts"
import { Revisit } from "./Revisit.ts"
import type { TimeoutExtension } from "./TimeoutExtension.ts"

export * from "./ControllerOptions.ts"
export * from "./Messages.ts"

/** An empty result of `ready()`, which tells the caller that more work is pending. */
const EMPTY_READY: ControllerReady = { commands: [], promises: [], transfers: [] }
const STARTED: OperatorResponse = { _tag: "Started" }
const rejected = (errorCode: number, message: string): OperatorResponse => ({ _tag: "Refused", errorCode, message })

export class Controller {
  readonly #work: ControllerContext
  readonly #liveness: Liveness
  readonly #electorate: Electorate
  readonly #elections: Elections
  readonly #reassignment: Reassignment
  readonly #balance: LeaderBalancer
  readonly #decommission: Decommission
  readonly #replicationIncrease: ReplicationIncrease
  readonly #reports: Reports
  /**
   * Partitions whose in-sync set command was lost. The command is proposed again after a delay, not in the same tick.
   */
  readonly #lostInSync: Revisit<TrackedPartition>
  #active = false

  constructor(options: ControllerOptions, random: Prng) {
    this.#work = new ControllerContext(options, random)
    this.#liveness = new Liveness(this.#work)
    this.#decommission = new Decommission(this.#work)
    const isDraining = (nodeId: number) => this.#liveness.isDraining(nodeId) || this.#decommission.isLeaving(nodeId)
    const isLeaving = (nodeId: number) => this.#decommission.isLeaving(nodeId)
    const isGivenUp = (replica: ReplicaId) => this.#isGivenUp(replica)
    this.#electorate = new Electorate(this.#work, isDraining, isGivenUp)
    this.#elections = new Elections(this.#work, this.#electorate)
    this.#reassignment = new Reassignment(this.#work, isGivenUp)
    this.#replicationIncrease = new ReplicationIncrease(this.#work, isLeaving)
    this.#balance = new LeaderBalancer(this.#work, {
      isDraining,
      isFlapping: (nodeId) => this.#liveness.isFlapping(nodeId),
      mustMoveLeader: (tracked) => this.#reassignment.mustMoveLeader(tracked)
    })
    this.#reports = new Reports(this.#work, this.#elections, this.#balance)
    this.#lostInSync = new Revisit(options.retryMs)
  }

  /**
   * Returns whether the replica's disk is considered lost for good: its node has come back with another disk, or is
   * down and being decommissioned.
   */
  #isGivenUp({ node, directoryId }: ReplicaId): boolean {
    const broker = this.#work.image.brokers.get(node)
    if (broker?.fenced === false) return broker.directoryId !== directoryId
    return this.#decommission.isLeaving(node)
  }

  get extension(): TimeoutExtension {
    return this.#work.extension
  }

  get active(): boolean {
    return this.#active
  }

  /** Returns whether the leader of the partition's current epoch has reported that it accepts requests (rule 24). */
  serves(topicId: string, partition: number): boolean {
    return this.#work.partitions.get(topicId, partition)?.serves === true
  }

  /** Returns the partition's open election, if it has one. */
  electionOf(topicId: string, partition: number): Readonly<Election> | undefined {
    return this.#work.partitions.get(topicId, partition)?.election
  }

  // --- lifecycle

  /**
   * Activates the controller when this node leads the metadata log.
   *
   * **Gotchas** Call this only after an entry of the current term is committed and all earlier entries are applied to
   * `image`. An election based on an older image could reuse an epoch that is already assigned (rule 13).
   */
  activate(nowMs: number, image: MetadataImage): void {
    this.deactivate()
    this.#active = true
    this.#work.nowMs = nowMs
    this.#work.image = image
    this.#liveness.activate(nowMs)
    this.#liveness.syncSessions(nowMs)
    for (const topic of [...image.topics()].sort(byId)) this.#track(topic, 0)
    this.#decommission.onBrokersChanged()
  }

  /** Drops all volatile state. The next controller picks up any unfinished work. */
  deactivate(): void {
    this.#active = false
    this.#elections.clear()
    this.#reassignment.clear()
    this.#balance.clear()
    this.#decommission.clear()
    this.#replicationIncrease.clear()
    this.#reports.clear()
    this.#lostInSync.clear()
    this.#work.clear()
  }

  /**
   * Handles an applied metadata entry. `image` is the state after the entry, and `delta` lists what the entry changed.
   */
  applied(nowMs: number, image: MetadataImage, delta: MetadataDelta): void {
    if (!this.#beginInput(nowMs)) return
    assert(image.offset >= this.#work.image.offset, "the image offset must not decrease")
    this.#work.image = image
    for (const topic of delta.topicsDeleted) this.#forget(topic.topicId)
    for (const topic of delta.topicsCreated) this.#track(topic, 0)
    for (const { topic, from } of delta.partitionsAdded) this.#track(topic, from)
    for (const { topic, partition } of delta.partitionsChanged) this.#update(topic, partition)
    for (const topic of delta.topicConfigsChanged) {
      this.#replicationIncrease.onTopicChanged(topic)
      this.#markDirty(this.#work.partitions.ofTopic(topic.topicId))
    }
    if (delta.brokersChanged) this.#brokersChanged(nowMs)
    if (delta.brokersChanged || delta.brokerConfigsChanged) {
      this.#decommission.onBrokersChanged()
      this.#replicationIncrease.brokersChanged()
    }
    this.#reports.onImageAdvanced()
  }

  #track(topic: TopicImage, from: number): void {
    this.#replicationIncrease.onTopicChanged(topic)
    this.#markDirty(this.#work.partitions.add(topic, from))
  }

  #update(topic: TopicImage, partition: number): void {
    const tracked = this.#work.partitions.get(topic.topicId, partition)
    assert(tracked !== undefined, "a changed partition must be tracked since its creation")
    if (this.#work.partitions.update(tracked, topic.partitions[partition]!)) this.#balance.onEpochChanged(tracked)
    this.#work.dirty.add(tracked)
  }

  #forget(topicId: string): void {
    this.#replicationIncrease.forget(topicId)
    for (const tracked of this.#work.partitions.remove(topicId)) {
      this.#elections.forget(tracked)
      this.#reassignment.forget(tracked)
      this.#balance.forget(tracked)
      this.#lostInSync.delete(tracked)
      this.#work.dirty.delete(tracked)
      this.#work.urgent.delete(tracked)
    }
  }

  #markDirty(partitions: Iterable<TrackedPartition>): void {
    for (const tracked of partitions) this.#work.dirty.add(tracked)
  }

  #brokersChanged(nowMs: number): void {
    const changedNodes = this.#liveness.syncSessions(nowMs)
    const { partitions, dirty, urgent } = this.#work
    for (const node of changedNodes) {
      for (const tracked of partitions.ledBy(node)) urgent.add(tracked)
      partitions.forEachOn(node, (tracked) => dirty.add(tracked))
    }
  }

  // --- nodes

  heartbeat(nowMs: number, heartbeat: NodeHeartbeat): HeartbeatResponse {
    if (!this.#beginInput(nowMs)) return { _tag: "Refused", reason: "not-controller" }
    const rejection = this.#liveness.heartbeat(nowMs, heartbeat)
    if (rejection !== undefined) return rejection
    this.#reports.onHeartbeat(heartbeat)
    const { fenced } = this.#work.image.brokers.get(heartbeat.nodeId)!
    if (heartbeat.wantsToStop && !fenced && !this.#balance.canMove(heartbeat.nodeId)) {
      this.#liveness.fenceIfStopping(heartbeat.nodeId)
    }
    return { _tag: "Accepted", fenced, mayStop: heartbeat.wantsToStop && fenced }
  }

  /** Reports when any traffic last arrived from each node. Call it before `tick`. */
  heard(nowMs: number, heardMs: ReadonlyMap<number, number>): void {
    if (this.#beginInput(nowMs)) this.#liveness.heard(heardMs)
  }

  /** Reports that this controller was elected because `nodeId`, the previous one, had become silent. */
  replaced(nowMs: number, nodeId: number): void {
    if (this.#beginInput(nowMs)) this.#liveness.replaced(nowMs, nodeId)
  }

  /** Shortens a node's session because the connection to it broke, which suggests that the node is down. */
  disconnected(nowMs: number, nodeId: number): void {
    if (this.#beginInput(nowMs)) this.#liveness.disconnected(nowMs, nodeId)
  }

  /** Ends a node's session because its process has exited. A false report only costs some elections. */
  onNodeExited(nowMs: number, nodeId: number): void {
    if (this.#beginInput(nowMs)) this.#liveness.onNodeExited(nowMs, nodeId)
  }

  onPromiseResponses(nowMs: number, nodeId: number, responses: ReadonlyArray<PromiseResponse>): void {
    if (!this.#beginInput(nowMs)) return
    for (const response of responses) this.#elections.onPromiseResponse(nodeId, response)
  }

  /**
   * Handles the result of a command. `ticket` is the id that `ready()` gave the command. Results of commands from an
   * earlier activation are ignored.
   */
  commandEnded(nowMs: number, ticket: number, result: CommandResult | "lost"): void {
    const purpose = this.#work.releaseTicket(ticket)
    if (purpose === undefined || purpose._tag === "Untracked" || !this.#beginInput(nowMs)) return
    if (purpose._tag === "Node") {
      this.#liveness.commandEnded(nowMs, purpose.nodeId, result === "lost")
      return
    }
    const failed = failurePredicate(result)
    for (const tracked of purpose.of) {
      const failure = failed(tracked)
      if (purpose._tag === "Elections") this.#elections.commandEnded(tracked, failure)
      else if (purpose._tag === "Changes") this.#reassignment.commandEnded(tracked, failure)
      else this.#inSyncEnded(tracked, failure, result === "lost")
    }
  }

  /**
   * Handles the result of an in-sync set command. A rejected set was stale and is dropped (rule 30). A lost command is
   * proposed again from the stored report.
   */
  #inSyncEnded(tracked: TrackedPartition, failure: boolean, lost: boolean): void {
    if (tracked.deleted) return
    if (lost) return this.#lostInSync.add(this.#work.nowMs, tracked)
    tracked.reporting = false
    if (failure) tracked.inSync = undefined
    this.#work.dirty.add(tracked)
  }

  // --- operators

  /** Reassigns the partition to `target`, given in order of preference. Replaces any reassignment in progress. */
  reassign(nowMs: number, topicId: string, partition: number, target: ReadonlyArray<number>): OperatorResponse {
    const tracked = this.#findPartition(nowMs, topicId, partition)
    if ("_tag" in tracked) return tracked
    if (target.length === 0 || new Set(target).size !== target.length) {
      return rejected(
        ErrorCode.INVALID_REPLICA_ASSIGNMENT,
        "The replica list must contain at least one broker and no duplicates."
      )
    }
    const unknown = target.find((node) => !this.#work.image.brokers.has(node))
    if (unknown !== undefined) {
      return rejected(ErrorCode.INVALID_REPLICA_ASSIGNMENT, `Broker ${unknown} is not registered.`)
    }
    return this.#setIntent(tracked, { _tag: "Reassign", target })
  }

  /** Moves the partition back to the replicas that it had before the reassignment (KIP-455). */
  cancelReassignment(nowMs: number, topicId: string, partition: number): OperatorResponse {
    const tracked = this.#findPartition(nowMs, topicId, partition)
    if ("_tag" in tracked) return tracked
    if (tracked.image.target.length === 0 && tracked.intent === undefined) {
      return rejected(ErrorCode.NO_REASSIGNMENT_IN_PROGRESS, "No reassignment is in progress for this partition.")
    }
    return this.#setIntent(tracked, { _tag: "Reassign", target: cancelledTarget(tracked.image) })
  }

  /**
   * Returns whether a requested reassignment is not in the metadata yet, and so would be lost in a controller failover.
   */
  hasPendingReassignment(topicId: string, partition: number): boolean {
    return this.#work.partitions.get(topicId, partition)?.intent !== undefined
  }

  electPreferred(nowMs: number, topicId: string, partition: number): OperatorResponse {
    const tracked = this.#findPartition(nowMs, topicId, partition)
    if ("_tag" in tracked) return tracked
    if (tracked.image.leader === preferredReplicaOf(tracked.image)) {
      return rejected(ErrorCode.ELECTION_NOT_NEEDED, "The preferred replica is already the leader.")
    }
    if (this.#electorate.leaderIsLost(tracked) || !this.#balance.requestPreferred(tracked)) {
      return rejected(ErrorCode.PREFERRED_LEADER_NOT_AVAILABLE, "The preferred replica cannot take over now.")
    }
    return STARTED
  }

  /**
   * Starts an unclean election on request (rule 21), regardless of the topic's config and without the waiting period.
   */
  electUnclean(nowMs: number, topicId: string, partition: number): OperatorResponse {
    const tracked = this.#findPartition(nowMs, topicId, partition)
    if ("_tag" in tracked) return tracked
    if (tracked.image.leader !== -1)
      return rejected(ErrorCode.ELECTION_NOT_NEEDED, "The partition already has a leader.")
    if (this.#elections.requestUnclean(tracked)) return STARTED
    return rejected(ErrorCode.ELIGIBLE_LEADERS_NOT_AVAILABLE, "All replicas of the partition are down.")
  }

  /** Moves all leaderships off a node, and keeps them off until it registers again. */
  drain(nowMs: number, nodeId: number): OperatorResponse {
    if (!this.#beginInput(nowMs)) return rejected(ErrorCode.NOT_CONTROLLER, "This node is not the controller.")
    if (!this.#work.image.brokers.has(nodeId)) {
      return rejected(ErrorCode.BROKER_ID_NOT_REGISTERED, `Node ${nodeId} is not registered.`)
    }
    this.#liveness.drain(nodeId)
    return STARTED
  }

  #findPartition(nowMs: number, topicId: string, partition: number): TrackedPartition | OperatorResponse {
    if (!this.#beginInput(nowMs)) return rejected(ErrorCode.NOT_CONTROLLER, "This node is not the controller.")
    const tracked = this.#work.partitions.get(topicId, partition)
    return tracked ?? rejected(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, "The partition does not exist.")
  }

  #setIntent(tracked: TrackedPartition, intent: Intent): OperatorResponse {
    tracked.intent = intent
    this.#work.dirty.add(tracked)
    return STARTED
  }

  // --- time and output

  /** Handles expired deadlines. Does nothing before `nextDeadline()`. */
  tick(nowMs: number): void {
    if (!this.#beginInput(nowMs) || nowMs < this.nextDeadline()) return
    this.#liveness.expire(nowMs)
    this.#elections.tick(nowMs)
    this.#reassignment.tick(nowMs)
    this.#balance.tick(nowMs)
    this.#decommission.tick(nowMs)
    for (const tracked of this.#lostInSync.takeDue(nowMs)) {
      tracked.reporting = false
      this.#work.dirty.add(tracked)
    }
  }

  /** Returns the next deadline as of the last `ready()`, or Infinity if there is none. */
  nextDeadline(): number {
    if (!this.#active) return Number.POSITIVE_INFINITY
    return Math.min(
      this.#liveness.nextDeadline(),
      this.#elections.nextDeadline(),
      this.#reassignment.nextDeadline(),
      this.#balance.nextDeadline(),
      this.#decommission.nextDeadline(),
      this.#lostInSync.deadline
    )
  }

  /**
   * Returns the commands and requests that result from the inputs since the last call, batched across partitions. Each
   * call reviews at most `opsMax` partitions, so that other work can run between calls. Returns undefined when nothing
   * is left.
   */
  ready(): ControllerReady | undefined {
    if (!this.#active) return undefined
    const { dirty, urgent, options } = this.#work
    this.#reviewSome(dirty, this.#reviewSome(urgent, options.opsMax))
    if (urgent.size === 0) this.#elections.endTick()
    if (dirty.size === 0) {
      this.#reassignment.endTick()
      this.#balance.endTick()
    }
    return this.#work.takeOutputs() ?? (dirty.size + urgent.size > 0 ? EMPTY_READY : undefined)
  }

  /** Reviews partitions up to the given budget, and returns the unused budget. */
  #reviewSome(waiting: ReadonlySet<TrackedPartition>, budget: number): number {
    let left = budget
    // Iterating a Set also visits items added meanwhile, so a partition that a review marks dirty can be reviewed in
    // the same call.
    for (const tracked of waiting) {
      if (left === 0) break
      left--
      this.#work.urgent.delete(tracked)
      this.#work.dirty.delete(tracked)
      this.#review(tracked)
    }
    return left
  }

  #review(tracked: TrackedPartition): void {
    assert(!tracked.deleted, "a deleted partition must not be reviewed")
    this.#decommission.detectUnregistered(tracked)
    this.#elections.review(tracked)
    const healthy = tracked.election === undefined && !this.#electorate.leaderIsLost(tracked)
    this.#decommission.review(tracked)
    this.#replicationIncrease.review(tracked)
    this.#reassignment.review(tracked, healthy)
    this.#balance.review(tracked, healthy)
    if (healthy) reviewInSync(this.#work, tracked)
  }

  #beginInput(nowMs: number): boolean {
    if (!this.#active) return false
    this.#liveness.compensateForPause(nowMs)
    this.#work.nowMs = nowMs
    return true
  }
}

const byId = (a: TopicImage, b: TopicImage): number => (a.topicId < b.topicId ? -1 : 1)

const failurePredicate = (result: CommandResult | "lost"): ((tracked: TrackedPartition) => boolean) => {
  if (result === "lost") return () => true
  assert(
    result._tag === "PartitionsChanged",
    `a partition command must result in PartitionsChanged, but got ${result._tag}`
  )
  if (result.refused.length === 0) return () => false
  const rejectedKeys = new Set(result.refused.map(([topicId, partition]) => `${topicId}/${partition}`))
  return (tracked) => rejectedKeys.has(`${tracked.topicId}/${tracked.partition}`)
}
