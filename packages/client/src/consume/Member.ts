/**
 * Runs `Membership.ts` against a group's coordinator. It outlasts any outage, but a member that is leaving gives up its
 * last commit after the client's timeout, also if the broker is silent.
 * It deliberately reads no records.
 */
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { monotonicMsOf } from "@chronik-effect/platform/runtime/MonotonicTime.ts"
import type * as Clock from "effect/Clock"
import * as Effect from "effect/Effect"
import * as Latch from "effect/Latch"
import { type ClientError, clientError } from "../connection/ClientError.ts"
import { ConnectionPurpose, type KafkaClient } from "../connection/KafkaClient.ts"
import { RetryMsMax } from "../connection/Retry.ts"
import { commit, heartbeat, type Identity, LEAVE_EPOCH, locate, MEMBERSHIP_LOST } from "./MemberCalls.ts"
import { Membership, type Order, type Step } from "./Membership.ts"

export type Notice =
  /** The coordinator has been unavailable for a while. */
  | { readonly _tag: "Waiting"; readonly error: ClientError }
  /** The finished records of `uncommitted` will be delivered again. */
  | { readonly _tag: "Lost"; readonly error: ClientError; readonly uncommitted: ReadonlyArray<number> }
  /** The group notices that the member has gone only when its session expires. */
  | { readonly _tag: "NotLeft"; readonly error: ClientError }

export interface MemberOptions extends Identity {
  readonly clock: Clock.Clock
  readonly onOrders: (orders: ReadonlyArray<Order>) => void
  readonly onNotice: (notice: Notice) => void
}

/** They mean that the group was deleted, or has changed its protocol. Only a join tells which. */
const GROUP_LOST: ReadonlySet<number> = new Set([ErrorCode.GROUP_ID_NOT_FOUND, ErrorCode.ILLEGAL_GENERATION])
/** A request that keeps failing must not keep the others from their turn. */
const RETRY_MS_MAX = 1_000
const NOTICE_INTERVAL_MS = 10_000

export class Member {
  /** By partition, the latest leader epoch that the group has read. It is committed too, and the reader keeps it current. */
  readonly lastEpochs: Map<number, number | undefined> = new Map()
  readonly #client: KafkaClient
  readonly #options: MemberOptions
  readonly #machine = new Membership()
  readonly #changed = Latch.makeUnsafe()
  readonly #renewed = Latch.makeUnsafe()
  readonly #drained = Latch.makeUnsafe()
  #noticeAtMs: number | undefined
  #giveUpAtMs = Number.POSITIVE_INFINITY
  /** The last error, until a request succeeds. */
  #trouble: ClientError | undefined
  #hasAsked = false
  #failure: ClientError | undefined

  constructor(client: KafkaClient, options: MemberOptions) {
    this.#client = client
    this.#options = options
  }

  /** Whether a record may begin now. */
  get hasLease(): boolean {
    return this.#nowMs() < this.#machine.leaseEndMs
  }

  readonly awaitLease: Effect.Effect<void> = Effect.suspend(() => {
    if (this.hasLease) return Effect.void
    this.#renewed.closeUnsafe()
    return Effect.andThen(this.#renewed.await, this.awaitLease)
  })

  finish(partition: number, offset: number): void {
    if (this.#machine.finish(partition, offset)) this.#changed.openUnsafe()
  }

  release(partition: number): void {
    this.#machine.release(partition)
    this.#dispatch()
  }

  /** `run` then ends as soon as all partitions are released and committed. */
  leave(): void {
    this.#machine.leave()
    this.#dispatch()
  }

  /** Gives up all work and all commits, and makes `run` fail. */
  fail(error: ClientError): void {
    this.#failure ??= error
    this.#machine.lost()
    this.leave()
  }

  /** Ends when the member has left. If it fails, the work on all partitions has ended too. */
  readonly run: Effect.Effect<void, ClientError> = Effect.gen({ self: this }, function* () {
    yield* Effect.raceFirst(this.#serve(), this.#giveUp())
    if (this.#hasAsked) yield* this.#sendLeave()
    if (this.#failure !== undefined) return yield* this.#failure
  }).pipe(
    Effect.provideService(RetryMsMax, RETRY_MS_MAX),
    // Responses come in order, so a heartbeat must not wait behind a slow write.
    Effect.provideService(ConnectionPurpose, "group")
  )

  #serve(): Effect.Effect<void> {
    return Effect.gen({ self: this }, function* () {
      for (;;) {
        this.#changed.closeUnsafe()
        const nowMs = this.#nowMs()
        const step = this.#machine.next(nowMs)
        if (step._tag === "Leave") return
        if (step._tag === "Wait") yield* Effect.timeoutOption(this.#changed.await, step.untilMs - nowMs)
        else {
          const onFailure = (error: ClientError): void => this.#failed(error, step.epoch)
          yield* Effect.match(this.#request(step, nowMs), { onSuccess: this.#succeeded, onFailure })
        }
      }
    })
  }

  #giveUp(): Effect.Effect<void> {
    return Effect.gen({ self: this }, function* () {
      yield* this.#drained.await
      yield* Effect.sleep(this.#client.timeoutMs)
      const uncommitted = this.#machine.lost()
      if (uncommitted.length > 0) this.#options.onNotice({ _tag: "Lost", error: this.#lateError(), uncommitted })
    })
  }

  #sendLeave(): Effect.Effect<void> {
    const duration = Math.max(RETRY_MS_MAX, this.#giveUpAtMs - this.#nowMs())
    return heartbeat(this.#client, this.#options, LEAVE_EPOCH, []).pipe(
      Effect.timeoutOrElse({ duration, orElse: () => Effect.fail(this.#lateError()) }),
      Effect.match({
        onSuccess: () => {},
        onFailure: (error) => {
          const isOut = MEMBERSHIP_LOST.has(error.code) || GROUP_LOST.has(error.code)
          if (this.#failure === undefined && !isOut) this.#options.onNotice({ _tag: "NotLeft", error })
        }
      })
    )
  }

  #lateError(): ClientError {
    const { timeoutMs } = this.#client
    return this.#trouble ?? clientError("timeout", `The coordinator did not respond within ${timeoutMs} ms.`)
  }

  #nowMs(): number {
    return monotonicMsOf(this.#options.clock)
  }

  #request(step: Exclude<Step, { _tag: "Wait" | "Leave" }>, sentMs: number): Effect.Effect<void, ClientError> {
    const [client, member, machine] = [this.#client, this.#options, this.#machine]
    this.#hasAsked = true
    switch (step._tag) {
      case "Heartbeat":
        return Effect.map(heartbeat(client, member, step.epoch, step.owned), (heard) => {
          machine.heard(heard, { owned: step.owned, atMs: sentMs }, this.#nowMs())
          this.#renewed.openUnsafe()
        })
      case "Locate":
        return Effect.map(locate(client, member, step.epoch, step.partitions), (positions) => {
          for (const { partition, lastEpoch } of positions) this.lastEpochs.set(partition, lastEpoch)
          machine.located(positions)
          if (positions.length < step.partitions.length) machine.failed(this.#nowMs())
        })
      case "Commit": {
        const offsets = step.positions.map((one) => ({ ...one, lastEpoch: this.lastEpochs.get(one.partition) }))
        return Effect.map(commit(client, member, step.epoch, offsets), () =>
          machine.committed(step.positions, this.#nowMs())
        )
      }
    }
  }

  readonly #succeeded = (): void => {
    this.#noticeAtMs = undefined
    this.#trouble = undefined
    this.#dispatch()
  }

  #failed(error: ClientError, epoch: number): void {
    const [machine, nowMs] = [this.#machine, this.#nowMs()]
    const isStale = error.code === ErrorCode.STALE_MEMBER_EPOCH
    this.#trouble = error
    machine.failed(nowMs, isStale)
    if (MEMBERSHIP_LOST.has(error.code) || (epoch > 0 && GROUP_LOST.has(error.code))) {
      this.#options.onNotice({ _tag: "Lost", error, uncommitted: machine.lost() })
    } else if (!error.retriable && !isStale) this.fail(error)
    else if (this.#noticeAtMs === undefined) this.#noticeAtMs = nowMs + NOTICE_INTERVAL_MS
    else if (nowMs >= this.#noticeAtMs) {
      this.#noticeAtMs = nowMs + 6 * NOTICE_INTERVAL_MS
      this.#options.onNotice({ _tag: "Waiting", error })
    }
    this.#dispatch()
  }

  #dispatch(): void {
    const orders = this.#machine.takeOrders()
    if (orders.length > 0) this.#options.onOrders(orders)
    if (this.#machine.isDrained) {
      this.#giveUpAtMs = Math.min(this.#giveUpAtMs, this.#nowMs() + this.#client.timeoutMs)
      this.#drained.openUnsafe()
    }
    this.#changed.openUnsafe()
  }
}
