/** Drives a `ShareLeader` with logs and stored state in memory. A test decides when work completes. */
import type { ShareGroupSettings } from "../../src/config/ShareGroupSettings.ts"
import { ErrorCode, errorName } from "../../src/model/ErrorCode.ts"
import { type DeliveryState, decodeDeliveryState, sizeOf, stateStartingAt } from "../../src/share/DeliveryState.ts"
import { ShareLeader } from "../../src/share/ShareLeader.ts"
import type { LogBatch, ShareLog } from "../../src/share/ShareLog.ts"
import type { CoordinatorOutage, FetchOptions, ShareRequest, ShareResult } from "../../src/share/ShareRequest.ts"
import { ShareStatistics } from "../../src/share/ShareStatistics.ts"
import type { ShareWork } from "../../src/share/ShareWork.ts"

export class MemoryLog implements ShareLog {
  readonly topic = "jobs"
  readonly leaderEpoch = 0
  isReady = true
  readonly batches: Array<LogBatch> = []
  isCurrent = true
  startOffset = 0
  stored: DeliveryState = stateStartingAt(0)
  sequence = 0

  /** Appends batches of these sizes, with 10 bytes per record. A negative size stands for aborted records. */
  append(...sizes: ReadonlyArray<number>) {
    for (const size of sizes) {
      const [firstOffset, count] = [this.endOffset(), Math.abs(size)]
      this.batches.push({
        firstOffset,
        lastOffset: firstOffset + count - 1,
        isDeliverable: size > 0,
        bytes: new Uint8Array(10 * count).fill(firstOffset)
      })
    }
  }
  isOffloaded() {
    return false
  }
  endOffset() {
    return (this.batches.at(-1)?.lastOffset ?? -1) + 1
  }
  batchesRead = 0
  /** The size limit of each read. */
  readonly reads: Array<number> = []
  unreleased = 0
  obstacle: "pending" | "failed" | undefined
  readonly calls = new Set<"watch" | "dropCache" | "close">()
  read(offset: number, maxBytes: number) {
    if (this.obstacle !== undefined) return this.obstacle
    this.reads.push(maxBytes)
    this.unreleased++
    let bytes = 0
    const batches = this.batches
      .filter(({ lastOffset }) => lastOffset >= offset)
      .filter((batch, at) => {
        bytes += batch.bytes.length
        return at === 0 || bytes <= maxBytes
      })
    this.batchesRead += batches.length
    return { batches, release: () => void this.unreleased-- }
  }
  watch() {
    this.calls.add("watch")
  }
  dropCache() {
    this.calls.add("dropCache")
  }
  close() {
    this.calls.add("close")
  }
}

export type Ack = readonly [first: number, last: number, ...types: Array<number>]
type Options = Partial<FetchOptions> & { acks?: ReadonlyArray<Ack> } & Partial<
    Pick<ShareRequest, "epoch" | "isRenewal" | "partitions">
  >

const SETTINGS: ShareGroupSettings = {
  heartbeatIntervalMs: 5_000,
  sessionTimeoutMs: 45_000,
  assignmentIntervalMs: 0,
  lockDurationMs: 30_000,
  deliveryCountMax: 5,
  recordLocksMax: 2_000,
  allowsRenewal: true,
  readsCommitted: false,
  offsetReset: "earliest",
  deadLetterTopic: undefined,
  copiesDeadLetters: false
}
const FETCH = {
  maxWaitMs: 0,
  minBytes: 1,
  maxBytes: 1e6,
  maxRecords: 500,
  batchSize: 500,
  isRecordLimit: false,
  forgotten: []
}

export class Response {
  result: ShareResult | undefined

  /** The errors and acquired ranges, such as `0-4#1` for a first delivery. Other partitions than 0 get a prefix. */
  get text() {
    if (this.result === undefined) return "waiting"
    const parts = this.result.partitions.flatMap(({ partition, acknowledgeError, fetchError, acquired }) => [
      ...[acknowledgeError, fetchError].flatMap((error) => (error?.errorCode ? errorName(error.errorCode) : [])),
      ...acquired.map(
        (one) => `${partition === 0 ? "" : `p${partition}:`}${one.firstOffset}-${one.lastOffset}#${one.deliveryCount}`
      )
    ])
    return this.result.error === undefined ? parts.join(" ") || "ok" : errorName(this.result.error.errorCode)
  }
}

export class LeaderDriver {
  readonly logs = [new MemoryLog()]
  readonly log = this.logs[0]!
  freeBytes = Number.POSITIVE_INFINITY
  readonly statistics = new ShareStatistics()
  readonly settings: ShareGroupSettings
  /** The kinds of work that stay in progress. */
  readonly held = new Set<ShareWork<MemoryLog>["_tag"]>()
  readonly deadLetters: Array<number> = []
  leader!: ShareLeader<MemoryLog>
  writeError: ErrorCode = ErrorCode.NONE
  claimError: ErrorCode | undefined
  outage: CoordinatorOutage | undefined
  /** How many dead letters the topic still takes. */
  deadLetterRoom = Number.POSITIVE_INFINITY
  /** The work that was started, such as `Claim 0,1` with its partitions. */
  readonly started: Array<string> = []
  roomBytes = Number.POSITIVE_INFINITY
  isStopping = false
  /** The counts of deleted records that the leader has reported. */
  readonly deletions: Array<number> = []
  mayRead = true
  now = 0
  #work: Array<ShareWork<MemoryLog>> = []

  constructor(batches: ReadonlyArray<number>, settings: Partial<ShareGroupSettings> = {}) {
    this.settings = { ...SETTINGS, ...settings }
    this.log.append(...batches)
    this.failOver()
  }

  failOver(hasPeers = true, isEmbedded = false) {
    this.leader?.close()
    this.#work = []
    this.leader = new ShareLeader({
      settings: () => this.settings,
      sessionsMax: 3,
      roomBytes: () => this.roomBytes,
      admit: (bytes) => (bytes > this.freeBytes ? "No room." : undefined),
      hasPeers,
      isEmbedded,
      onDeleted: (_, count) => void this.deletions.push(count),
      isStopping: () => this.isStopping,
      statistics: this.statistics,
      openLog: ({ partition }) =>
        this.logs[partition]?.isCurrent ? this.logs[partition] : ErrorCode.NOT_LEADER_OR_FOLLOWER
    })
  }

  /** Adds a partition with batches of these sizes. */
  addLog(...sizes: ReadonlyArray<number>) {
    const log = new MemoryLog()
    log.append(...sizes)
    this.logs.push(log)
    return log
  }

  /** Lets time pass, and completes all work that is not held. */
  run(ms = 0) {
    this.now += ms
    while (true) {
      for (const work of this.leader.advance(this.now)) {
        const partitions = work._tag === "DeadLetters" ? [work.led] : work.partitions
        this.started.push(`${work._tag} ${partitions.map(({ partition }) => partition)}`)
        this.#work.push(work)
      }
      const at = this.#work.findIndex(({ _tag }) => !this.held.has(_tag))
      if (at < 0) return
      this.leader.completed(
        { ...this.#perform(this.#work.splice(at, 1)[0]!), ...(this.outage && { outage: this.outage }) },
        this.now
      )
    }
  }

  resume() {
    this.held.clear()
    this.run()
  }

  #perform(work: ShareWork<MemoryLog>) {
    if (work._tag === "Claim")
      return {
        ...work,
        claims: work.partitions.map(
          ({ log }) => this.claimError ?? { owner: "o", sequence: log.sequence, state: log.stored }
        )
      }
    if (work._tag === "DeadLetters") {
      const offsets = work.ranges
        .flatMap((range) => Array.from({ length: sizeOf(range) }, (_, i) => range.firstOffset + i))
        .slice(0, this.deadLetterRoom)
      this.deadLetters.push(...offsets)
      this.deadLetterRoom -= offsets.length
      return { ...work, count: offsets.length }
    }
    const errorCode = this.writeError
    this.writeError = ErrorCode.NONE
    for (const { partition, sequence, state } of work.states) {
      const log = this.logs[partition]!
      if (errorCode === ErrorCode.NONE && sequence > log.sequence)
        Object.assign(log, { sequence, stored: decodeDeliveryState(state) })
    }
    return { ...work, errorCodes: work.states.map(() => errorCode) }
  }

  /** Returns a member with a new connection. Its acknowledgements are for partition 0. */
  member(memberId: string) {
    const connection = { isOpen: true }
    let next = 0
    const send = (isFetch: boolean, { acks = [], epoch = next++, isRenewal = false, ...options }: Options) => {
      const response = new Response()
      const batches = acks.map(([firstOffset, lastOffset, ...acknowledgeTypes]) => ({
        firstOffset,
        lastOffset,
        acknowledgeTypes
      }))
      const partitions =
        options.partitions ??
        this.logs
          .map((_, partition) => ({ topicId: "t", partition, batches: partition === 0 ? batches : [] }))
          .filter((one) => epoch === 0 || one.batches.length > 0)
      const fetch = isFetch ? { ...FETCH, ...options } : undefined
      const request = { memberId, epoch, connection, isRenewal, partitions, fetch, mayRead: () => this.mayRead }
      this.leader.request(request, this.now, (result) => {
        response.result = result
      })
      this.run()
      return response
    }
    return {
      send,
      fetch: (options: Options = {}) => send(true, options),
      take: (maxRecords: number) => send(true, { maxRecords, isRecordLimit: true }),
      ack: (...acks: ReadonlyArray<Ack>) => send(false, { acks, isRenewal: true }),
      disconnect: () => {
        connection.isOpen = false
        this.run()
      }
    }
  }
}

export const WAIT = { maxWaitMs: 100_000 }

export const setUp = (...args: ConstructorParameters<typeof LeaderDriver>) => {
  const driver = new LeaderDriver(...args)
  return { driver, log: driver.log, a: driver.member("a"), b: driver.member("b") }
}
