/**
 * The one reader. It prefetches any number of ranges with one request per leader, on its own connections. Leaders are
 * independent of each other, and so are feeds.
 *
 * A range with an infinite end follows the log through any outage. It fails only for an error that is not retriable, a
 * deleted topic or a truncated log. A finite range also fails after the client's timeout without progress.
 *
 * **Bounds** The buffers share a budget, which only awaited reads and the responses in flight exceed. **Lifetime** The
 * first wait for a feed starts the fibers, with the services of its caller. They end with the scope.
 */
import { assert } from "@chronik-effect/core/base/Assert.ts"
import { ZERO_UUID } from "@chronik-effect/core/base/Uuid.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { monotonicMs } from "@chronik-effect/platform/runtime/MonotonicTime.ts"
import * as Cause from "effect/Cause"
import * as Effect from "effect/Effect"
import * as Fiber from "effect/Fiber"
import * as Latch from "effect/Latch"
import type * as Scope from "effect/Scope"
import { brokerError, ClientError, clientError, lacksOf, notRetriable, withLacks } from "../connection/ClientError.ts"
import { type Address, keyOf } from "../connection/ClientOptions.ts"
import { type KafkaClient, noLeader, type Placements, partitionIn, topicsOf } from "../connection/KafkaClient.ts"
import { notPlaced } from "../connection/Leaders.ts"
import { RetryMsMax } from "../connection/Retry.ts"
import { noRecordsError } from "./Fetch.ts"
import { BUDGET_BYTES, hasRoom, shareOf } from "./FetchPlan.ts"
import { Lane, type Trouble } from "./Lane.ts"
import { LeaderLines, type Owner } from "./LeaderLines.ts"
import { hasMoved, type Range, type RangeRead, resemblesGap } from "./RangeRead.ts"
import { endsInGap, GAP_RESPONSES, type Read, type ReadOptions, throttledError } from "./RangeReader.ts"

export interface ReaderOptions
  extends Pick<ReadOptions, "isolationLevel" | "convert" | "copy" | "replace" | "onThrottle"> {
  /** Called if a range has had only retriable trouble for 10 s, or for the client's timeout, and again at that interval. */
  readonly onWaiting?: (range: Range, error: ClientError) => void
  /** Called for each response that has nothing new for a range that follows the log. */
  readonly onCurrent?: (range: Range, read: RangeRead) => void
  /** Whether a finite range passes over offsets that compaction has left without a batch. Default: true. */
  readonly skipsGap?: boolean | undefined
  /** Default: 32 MiB. */
  readonly budgetBytes?: number
  /** While it is true, no fetch begins, not even for an awaited read. Call `wake` afterwards. For ranges without an end. */
  readonly isPaused?: () => boolean
}

export interface Feed {
  /**
   * The next read that moves the offset. Its state is `advanced` or `deleted`. A feed has one taker at a time, which can
   * be interrupted without losing a read. Do not take after a read has reached the range's end.
   */
  readonly take: Effect.Effect<RangeRead, ClientError>
  /** Whether `take` would not wait. */
  readonly isReady: boolean
  /** Whether the last attempt to fetch has brought nothing that it should have. */
  readonly isStalled: boolean
  /** Has the next read fetched even if other feeds have used up the budget. `take` does that too. */
  demand(): void
  close(): void
}

const PAUSE_MS_FIRST = 20
const PAUSE_MS_MAX = 500
/** Long enough for the client to tell its user that it is waiting. */
const METADATA_RETRY_MS = 2_000

class FeedLane extends Lane {
  leader: LeaderLines<FeedLane> | undefined
  /** It is reported after the buffered reads. */
  failure: Cause.Cause<ClientError> | undefined
  readonly ready = Latch.makeUnsafe()
}

export class Reader {
  readonly #client: KafkaClient
  readonly #options: ReaderOptions
  readonly #owner: Owner<FeedLane>
  /** The open feeds, until they are taken to their ends. */
  readonly #lanes = new Set<FeedLane>()
  /** The ranges that wait for fresh metadata. */
  readonly #unplaced = new Set<FeedLane>()
  readonly #hasUnplaced = Latch.makeUnsafe()
  readonly #changed = Latch.makeUnsafe()
  readonly #leaders = new Map<string, LeaderLines<FeedLane>>()
  #fork: ((loop: Effect.Effect<void>) => void) | undefined
  #bufferedBytes = 0
  #ended: Cause.Cause<ClientError> | undefined

  constructor(client: KafkaClient, scope: Scope.Scope, options: ReaderOptions = {}) {
    this.#client = client
    this.#options = options
    const { budgetBytes = BUDGET_BYTES } = options
    const shareBytes = () => shareOf(budgetBytes, this.#lanes.size)
    const isFull = () => this.#bufferedBytes >= budgetBytes
    this.#owner = { client, scope, options, shareBytes, isFull, settle: (...fetch) => this.#settle(...fetch) }
  }

  /** The range must not be empty. */
  open(range: Range): Feed {
    const lane = new FeedLane(range)
    this.#lanes.add(lane)
    if (this.#ended !== undefined) this.#fail(lane, this.#ended)
    else if (this.#fork !== undefined) this.#placeByCache(lane)
    const demand = (): void => {
      if (!lane.isAwaited && this.#owner.isFull()) lane.leader?.wake()
      lane.isAwaited = true
    }
    const take: Feed["take"] = Effect.suspend(() => {
      const read = this.#shift(lane)
      if (read !== undefined) return Effect.succeed(read)
      if (lane.failure !== undefined) return Effect.failCause(lane.failure)
      assert(!lane.isFetched, "a feed is not taken from after its end")
      lane.ready.closeUnsafe()
      demand()
      return Effect.andThen(Effect.andThen(this.#start, lane.ready.await), take)
    })
    return {
      take,
      demand,
      get isReady() {
        return lane.hasRead || lane.failure !== undefined
      },
      get isStalled() {
        return lane.failures > 0
      },
      close: () => this.#close(lane)
    }
  }

  /** Waits for a condition on the feeds' `isReady` and `isStalled`. It serves one caller at a time. */
  until(condition: () => boolean): Effect.Effect<void> {
    return Effect.suspend(() => {
      if (condition()) return Effect.void
      this.#changed.closeUnsafe()
      return Effect.andThen(Effect.andThen(this.#start, this.#changed.await), this.until(condition))
    })
  }

  /** Looks for ranges to fetch at every leader. */
  wake(): void {
    for (const leader of this.#leaders.values()) leader.wake()
  }

  readonly #start: Effect.Effect<void> = Effect.withFiber(({ context }) => {
    if (this.#fork !== undefined) return Effect.void
    this.#fork = (loop) =>
      Fiber.runIn(Effect.runForkWith(context)(loop), this.#owner.scope).addObserver((exit) => {
        if (exit._tag === "Success") return
        const isDefect = !Cause.hasInterruptsOnly(exit.cause)
        this.#ended ??= isDefect ? exit.cause : Cause.fail(closedError())
        for (const lane of this.#lanes) this.#fail(lane, this.#ended)
      })
    this.#fork(Effect.forever(this.#placeAfresh()))
    for (const lane of this.#lanes) if (lane.failure === undefined) this.#placeByCache(lane)
    return Effect.void
  })

  #shift(lane: FeedLane): RangeRead | undefined {
    const [heldBytes, wasFull] = [lane.bufferedBytes, this.#owner.isFull()]
    const read = lane.shift()
    if (read === undefined) return undefined
    this.#bufferedBytes -= heldBytes - lane.bufferedBytes
    if (wasFull && !this.#owner.isFull()) this.wake()
    if (lane.isFetched && !lane.hasRead) this.#lanes.delete(lane)
    else if (!lane.isFetching && hasRoom(lane, this.#owner.shareBytes())) lane.leader?.wake()
    return read
  }

  #close(lane: FeedLane): void {
    this.#lanes.delete(lane)
    while (lane.hasRead) this.#shift(lane)
    this.#fail(lane, Cause.fail(closedError()))
  }

  #fail(lane: FeedLane, cause: Cause.Cause<ClientError>): void {
    lane.failure ??= cause
    this.#move(lane, undefined)
    this.#signal(lane)
  }

  #signal(lane: FeedLane): void {
    lane.ready.openUnsafe()
    this.#changed.openUnsafe()
  }

  #move(lane: FeedLane, to: Address | "unplaced" | undefined): void {
    const leader = typeof to === "object" ? this.#leaderAt(to) : undefined
    if (leader !== undefined && leader === lane.leader) return
    lane.leader?.lanes.delete(lane)
    lane.leader = leader
    leader?.lanes.add(lane)
    leader?.wake()
    if (to !== "unplaced") return void this.#unplaced.delete(lane)
    this.#unplaced.add(lane)
    this.#hasUnplaced.openUnsafe()
  }

  #leaderAt(address: Address): LeaderLines<FeedLane> {
    return this.#leaders.getOrInsertComputed(keyOf(address), () => {
      const leader = new LeaderLines(this.#owner, address)
      this.#fork!(leader.run("main"))
      this.#fork!(leader.run("side"))
      return leader
    })
  }

  #placeByCache(lane: FeedLane): void {
    const cached = this.#client.cachedPlacements([lane.range.topic])
    const found = cached && leaderIn(this.#client, cached, lane.range)
    this.#move(lane, found === undefined || found instanceof ClientError ? "unplaced" : found)
  }

  /** Finds the leaders of all unplaced ranges with one request. It also moves the other ranges of their topics. */
  #placeAfresh(): Effect.Effect<void> {
    const client = this.#client
    return Effect.gen({ self: this }, function* (this: Reader) {
      yield* this.#hasUnplaced.await
      yield* Effect.yieldNow
      const failures = this.#unplaced.values().reduce((least, lane) => Math.min(least, lane.failures), Infinity)
      if (failures > 0 && this.#unplaced.size > 0) {
        yield* Effect.sleep(Math.min(PAUSE_MS_MAX, PAUSE_MS_FIRST * 2 ** (failures - 1)))
        client.askAnother()
      }
      this.#hasUnplaced.closeUnsafe()
      const asked = new Set(this.#unplaced)
      const topics = new Set(asked.values().map(({ range }) => range.topic))
      if (topics.size === 0) return
      const startMs = yield* monotonicMs
      const metadata = yield* client
        .retry(() => client.metadata([...topics]))
        .pipe(Effect.provideService(RetryMsMax, METADATA_RETRY_MS), Effect.catch(Effect.succeed))
      const times = { startMs, nowMs: yield* monotonicMs }
      for (const lane of this.#lanes) {
        const isAsked = asked.has(lane) && this.#unplaced.has(lane)
        if (!isAsked && (lane.leader === undefined || lane.isFetching || !topics.has(lane.range.topic))) continue
        const found = metadata instanceof ClientError ? metadata : leaderIn(client, metadata, lane.range)
        if (!(found instanceof ClientError)) this.#move(lane, found)
        else if (isAsked)
          this.#suffer(lane, found.code === ErrorCode.UNKNOWN_TOPIC_OR_PARTITION ? "unknown" : "error", found, times)
      }
      if (!(metadata instanceof ClientError)) this.#retireUnlisted(metadata)
    })
  }

  /** A broker's address can change, as in a container, and each address has its fibers and buffers. */
  #retireUnlisted({ brokers }: Placements): void {
    const listed = new Set(brokers.map((broker) => keyOf(this.#client.reach(broker))))
    for (const [address, leader] of this.#leaders) {
      if (listed.has(address) || leader.lanes.size > 0) continue
      this.#leaders.delete(address)
      leader.retire()
    }
  }

  #suffer(lane: FeedLane, kind: Trouble, error: ClientError, times: { startMs: number; nowMs: number }): void {
    const { timeoutMs, principal } = this.#client
    const verdict = lane.suffer(kind, error, { ...times, timeoutMs })
    if (verdict === "fail") return this.#fail(lane, Cause.fail(withLacks(error, principal, lacksOf(error))))
    if (kind !== "throttled") this.#move(lane, "unplaced")
    this.#changed.openUnsafe()
    if (verdict === "notify") this.#options.onWaiting?.(lane.range, error)
  }

  #settle(
    lanes: ReadonlyArray<FeedLane>,
    reads: ReadonlyArray<Read | ClientError>,
    startMs: number
  ): Effect.Effect<void> {
    return Effect.gen({ self: this }, function* (this: Reader) {
      const times = { startMs, nowMs: yield* monotonicMs }
      // After the first partition with records, a broker returns only the batches that fit the limits.
      let servedBatchBytes: number | undefined
      for (const [at, lane] of lanes.entries()) {
        const [read, { range }] = [reads[at]!, lane]
        const isCrowded = servedBatchBytes !== undefined
        const mayBeGap = !isCrowded && "state" in read && resemblesGap(range, read)
        lane.gaps = mayBeGap ? lane.gaps + 1 : 0
        const isGap = mayBeGap && lane.gaps >= GAP_RESPONSES && (yield* this.#endsInGap(range, read))
        lane.isFetching = false
        if (lane.failure === undefined) {
          if (read instanceof ClientError) this.#suffer(lane, "error", read, times)
          else if (hasMoved(read)) this.#push(lane, read)
          else if (isGap && this.#options.skipsGap !== false)
            this.#push(lane, { ...read, state: "advanced", nextOffset: range.end })
          else if (read.state === "current" && !lane.isFinite) {
            lane.succeed("none")
            this.#options.onCurrent?.(range, read)
          } else if (isCrowded && read.state !== "current") lane.crowdOut(servedBatchBytes!)
          else if (read.state === "throttled")
            this.#suffer(lane, "throttled", throttledError(this.#client, range), times)
          else this.#suffer(lane, "empty", noRecordsError(range.topic, range.partition, range.from, isGap), times)
        }
        if ("state" in read && read.state === "advanced") servedBatchBytes ??= read.batches[0]?.length ?? 0
      }
    })
  }

  /** If the check fails, the missing records remain the trouble to report. */
  #endsInGap(range: Range, read: Read): Effect.Effect<boolean> {
    return Effect.orElseSucceed(endsInGap(this.#client, range, read, { ...this.#options, maxBytes: 1 }), () => false)
  }

  #push(lane: FeedLane, read: RangeRead): void {
    const heldBytes = lane.bufferedBytes
    lane.push(read)
    this.#bufferedBytes += lane.bufferedBytes - heldBytes
    if (lane.isFetched) this.#move(lane, undefined)
    this.#signal(lane)
  }
}

const closedError = (): ClientError => notRetriable(clientError("closed", "The reader was closed."))

function leaderIn(client: KafkaClient, metadata: Placements, range: Range): Address | ClientError {
  const { topic, topicId } = range
  const found = partitionIn(metadata, range)
  if (found === undefined) return notPlaced(metadata, range)
  if (topicId !== ZERO_UUID && topicsOf(metadata).get(topic)!.topicId !== topicId)
    return notRetriable(brokerError(ErrorCode.UNKNOWN_TOPIC_ID, `Topic ${topic}`, "it was deleted."))
  const broker = metadata.brokers.find(({ nodeId }) => nodeId === found.leaderId)
  return broker === undefined ? noLeader(topic, found) : client.reach(broker)
}
