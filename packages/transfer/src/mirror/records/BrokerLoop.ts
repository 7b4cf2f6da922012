/** Copies and verifies the partitions that one broker of the source leads. It waits for no other broker of the source. */
import { ClientError, clientError } from "@chronik-effect/client/connection/ClientError.ts"
import { ConnectionPurpose } from "@chronik-effect/client/connection/KafkaClient.ts"
import type { MetadataResponse } from "@chronik-effect/core/protocol/messages/03_Metadata.ts"
import * as Effect from "effect/Effect"
import { type Bounds, type ByPartition, boundsOf } from "../source/Bounds.ts"
import type { Mirror } from "../state/Mirror.ts"
import type { MirrorReason } from "../state/MirrorReason.ts"
import type { Copies, Share } from "./Copies.ts"
import type { PartitionCopy } from "./Copy.ts"
import { Troubles } from "./Troubles.ts"

export interface Timing {
  readonly ticks: () => number
  readonly pause: (ticks: number) => Effect.Effect<void>
}

export interface Assignment extends Share {
  readonly metadata: Readonly<Record<"source" | "target", MetadataResponse>>
}

/** What is known about a partition. The times are in ticks. */
export class Status {
  /** The source's offsets at `seenAt`. */
  seen: Bounds | undefined
  seenAt = Number.NEGATIVE_INFINITY
  /** All that the source had at these times is copied, and is verified. */
  copiedAt = Number.NEGATIVE_INFINITY
  verifiedAt = Number.NEGATIVE_INFINITY
  /** Since this time, every round has reached the source's end. */
  currentSince = Number.POSITIVE_INFINITY
}

/** In ticks. */
export const RECORD_PAUSES = { copy: 0.2, verify: 1, watch: 1 } as const
/** A round waits for all its partitions, so it leaves longer retries to the next rounds. */
const RETRY_MS = 100

/** A quota makes the broker mute a connection, which must not delay the requests for offsets, topics and groups. */
const onOwnConnections = Effect.provideService(ConnectionPurpose, "records")

export class BrokerLoop {
  assignment: Assignment
  hasBacklog = true
  readonly #mirror: Mirror
  readonly #copies: Copies
  readonly #timing: Timing
  readonly #copying: Troubles
  readonly #verifying: Troubles
  readonly #statuses = new WeakMap<PartitionCopy, Status>()
  #askedAt = Number.NEGATIVE_INFINITY

  constructor(mirror: Mirror, copies: Copies, timing: Timing, assignment: Assignment) {
    this.#mirror = mirror
    this.#copies = copies
    this.#timing = timing
    this.#copying = new Troubles(timing.ticks)
    this.#verifying = new Troubles(timing.ticks)
    this.assignment = assignment
  }

  get problems(): ReadonlyArray<MirrorReason> {
    return [this.#copying, this.#verifying].flatMap(({ problems }) => problems ?? [])
  }

  statusOf(copy: PartitionCopy): Status {
    return this.#statuses.getOrInsertComputed(copy, () => new Status())
  }

  /** It can be interrupted at any point and run again, like the whole command. */
  run(): Effect.Effect<never> {
    const { pause, ticks } = this.#timing
    const loops = [
      Effect.andThen(this.#copying.round(this.#copy), () => pause(this.hasBacklog ? 0 : RECORD_PAUSES.copy)),
      Effect.andThen(this.#verifying.round(this.#verify), pause(RECORD_PAUSES.verify)),
      // This keeps the lag current during a long round.
      Effect.andThen(pause(RECORD_PAUSES.watch), () =>
        ticks() < this.#askedAt + RECORD_PAUSES.watch ? Effect.void : Effect.asVoid(this.#askSource(this.assignment))
      )
    ]
    return Effect.raceAllFirst(loops.map((loop) => Effect.forever(loop)))
  }

  #ask(side: "source" | "target", { copies, metadata }: Assignment): Effect.Effect<ByPartition<Bounds | ClientError>> {
    return boundsOf(
      this.#mirror[side],
      metadata[side],
      copies.map((copy) => copy[side])
    )
  }

  #askSource(assignment: Assignment): Effect.Effect<ByPartition<Bounds | ClientError>> {
    this.#askedAt = this.#timing.ticks()
    return Effect.map(this.#ask("source", assignment), (found) => {
      const seenAt = this.#timing.ticks()
      for (const copy of assignment.copies) {
        const seen = found(copy.source.topic, copy.source.partition)
        if (!(seen instanceof ClientError)) Object.assign(this.statusOf(copy), { seen, seenAt })
      }
      return found
    })
  }

  readonly #copy: Effect.Effect<ReadonlyArray<MirrorReason>, ClientError> = Effect.gen({ self: this }, function* () {
    const [{ assignment }, troubles, beganAt] = [this, this.#copying, this.#timing.ticks()]
    const target = yield* this.#ask("target", assignment)
    yield* this.#copies.take(assignment.copies, target, yield* this.#askSource(assignment), troubles.note)
    this.hasBacklog = yield* this.#copies.copy(troubles.note, troubles.isDue, RETRY_MS, assignment).pipe(
      onOwnConnections,
      Effect.catch((error) =>
        Effect.as(
          Effect.sync(() => troubles.add("round", error)),
          false
        )
      )
    )
    const endedAt = this.#timing.ticks()
    for (const copy of assignment.copies) {
      const [{ name, bounds }, status] = [copy, this.statusOf(copy)]
      const isCurrent = bounds !== undefined && !copy.isBehind
      if (isCurrent) status.copiedAt = beganAt
      status.currentSince = isCurrent ? Math.min(status.currentSince, endedAt) : Number.POSITIVE_INFINITY
      if (bounds === undefined || bounds.stable === bounds.end) continue
      const message = `The copy of ${name} waits for the source's open transaction at offset ${bounds.stable}.`
      troubles.add(message, clientError("timeout", message))
    }
    return []
  })

  readonly #verify: Effect.Effect<ReadonlyArray<MirrorReason>, ClientError> = Effect.gen({ self: this }, function* () {
    if (this.hasBacklog) return []
    const [{ copies, brokers }, troubles] = [this.assignment, this.#verifying]
    const goals = copies.map((copy) => ({ copy, end: copy.end, copiedAt: this.statusOf(copy).copiedAt }))
    const open = copies.filter(({ bounds, verified, end }) => bounds !== undefined && verified < end)
    yield* onOwnConnections(this.#copies.verify(open.filter(troubles.isDue), troubles.note, brokers))
    const reached = goals.filter(({ copy, end, copiedAt }) => copy.verified >= end && Number.isFinite(copiedAt))
    // A save covers the partitions of all brokers, so only a first verification gets its own.
    if (reached.some(({ copy }) => !Number.isFinite(this.statusOf(copy).verifiedAt))) yield* this.#copies.save
    for (const { copy, copiedAt } of reached) this.statusOf(copy).verifiedAt = copiedAt
    return []
  })
}
