/** One topic of a producer: its metadata, the records that have no partition yet, and the lanes of its partitions. Pure. */
import { assert } from "@chronik-effect/core/base/Assert.ts"
import { partitionOfKey } from "@chronik-effect/core/record/Partitioner.ts"
import type { ClientError } from "../connection/ClientError.ts"
import type { TopicMetadata } from "../connection/KafkaClient.ts"
import { SILENT_MS } from "../connection/Silence.ts"
import { failure, Lane, type LaneRules, type Outcome } from "./Lane.ts"
import { Backlog, type Pending } from "./Pending.ts"
import { WITHDRAWN } from "./Withdrawals.ts"

const METADATA_AGE_MS_MAX = 30_000

export interface RouteRules extends LaneRules {
  /** Whether records without a key fill a batch before they go to the next partition. Otherwise they take turns. */
  readonly isSticky: boolean
}

export class Route {
  readonly name: string
  readonly intake: Backlog = new Backlog((pending) => this.#report(failure([pending], WITHDRAWN)))
  /** The lanes that have records. */
  readonly busy: Set<Lane> = new Set()
  metadata: TopicMetadata | undefined
  /** Whether the topic may be missing, or another one than `metadata` describes. Nothing is sent meanwhile. */
  isDoubtful = true
  isLookingUp = false
  readonly #rules: RouteRules
  readonly #report: (outcome: Outcome) => void
  readonly #lanes = new Map<number, Lane>()
  #refreshAtMs = 0
  #turn: number

  /** `turn` should be random, so that short-lived producers do not all use one partition. */
  constructor(name: string, turn: number, rules: RouteRules, report: (outcome: Outcome) => void) {
    this.name = name
    this.#turn = turn
    this.#rules = rules
    this.#report = report
  }

  get hasBatchesInFlight(): boolean {
    return this.busy.values().some(({ inFlight }) => inFlight > 0)
  }

  /** The records that wait for a lookup. */
  get held(): Array<Pending> {
    return [...(this.isDoubtful ? this.busy : [])].flatMap(({ records }) => records).concat(this.intake.peek())
  }

  /** Takes metadata that any caller of the client has fetched. */
  observe(metadata: TopicMetadata | undefined): void {
    if (metadata === undefined) return
    if (metadata.topicId === this.metadata?.topicId) this.metadata = metadata
    else this.isDoubtful = true
  }

  /** Drops the withdrawn records. Returns whether anything is left to do. */
  tidy(): boolean {
    for (const lane of this.busy) if (!lane.tidy()) this.busy.delete(lane)
    return this.intake.first() !== undefined || this.busy.size > 0
  }

  needsLookup(nowMs: number): boolean {
    if (this.isLookingUp) return false
    return this.isDoubtful ? !this.hasBatchesInFlight : nowMs >= this.#refreshAtMs && this.intake.first() !== undefined
  }

  /** Takes the result of a lookup. Returns true if the topic was created again, so that its records start over. */
  found(metadata: TopicMetadata, nowMs: number): boolean {
    const isSuccessor = this.metadata !== undefined && this.metadata.topicId !== metadata.topicId
    this.isDoubtful = isSuccessor && this.hasBatchesInFlight
    if (this.isDoubtful) return false
    if (isSuccessor) {
      this.intake.unshift([...this.busy].flatMap((lane) => lane.evacuate()))
      this.busy.clear()
      this.#lanes.clear()
    }
    this.metadata = metadata
    this.#refreshAtMs = nowMs + METADATA_AGE_MS_MAX
    return isSuccessor
  }

  /** Takes the failure of a lookup. */
  notFound(error: ClientError): void {
    this.#report(failure(this.intake.take(), error))
    if (this.isDoubtful) for (const lane of this.busy) if (lane.inFlight === 0) lane.fail(error)
  }

  /** Fails the records that would have followed those of the failed lanes. It takes their errors by partition. */
  broken(errors: ReadonlyMap<number | undefined, ClientError>): void {
    this.#refreshAtMs = 0
    const errorOf = (pending: Pending) => errors.get(this.#partitionOf(pending))
    const followers = this.intake.take((pending) => errorOf(pending) !== undefined)
    for (const [error, records] of Map.groupBy(followers, errorOf)) this.#report(failure(records, error!))
  }

  #partitionOf({ partition, key }: Pending): number | undefined {
    return partition ?? (key == null ? undefined : partitionOfKey(key, this.metadata!.partitions.length))
  }

  /** Passes the new records to their lanes, in order. */
  assign(nowMs: number): void {
    assert(!this.isDoubtful, "a record must go to a partition of the current topic")
    const { intake } = this
    let open: ReadonlyArray<number> | undefined
    let keyless = 0
    let roomBytes = 0
    let lane: Lane | undefined
    for (let pending = intake.first(); pending !== undefined; pending = intake.first()) {
      intake.shift()
      let partition = this.#partitionOf(pending)
      if (partition === undefined) {
        if (pending.bytes > roomBytes) {
          open ??= this.#openPartitions(nowMs)
          keyless = open[this.#turn++ % open.length] ?? 0
          roomBytes = this.#rules.isSticky ? this.#rules.batchBytesMax(pending) : 0
        }
        roomBytes -= pending.bytes
        partition = keyless
      }
      if (lane?.partition !== partition) lane = this.#laneOf(partition)
      lane.add(pending)
    }
  }

  #laneOf(partition: number): Lane {
    let lane = this.#lanes.get(partition)
    if (lane === undefined) {
      lane = new Lane(this.name, partition, this.#rules, this.#report)
      this.#lanes.set(partition, lane)
    }
    this.busy.add(lane)
    return lane
  }

  /** The partitions for records that may go anywhere: those with a leader, and if possible, one that responds. */
  #openPartitions(nowMs: number): ReadonlyArray<number> {
    const led = this.metadata!.partitions.filter(({ leaderId }) => leaderId >= 0).map((one) => one.partitionIndex)
    const stalled = [...this.busy].filter(({ stalledSinceMs = nowMs }) => nowMs >= stalledSinceMs + SILENT_MS)
    if (stalled.length === 0) return led
    const skipped = new Set(stalled.map(({ partition }) => partition))
    const moving = led.filter((partition) => !skipped.has(partition))
    return moving.length > 0 ? moving : led
  }
}
