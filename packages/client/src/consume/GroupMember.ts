/**
 * A member of a consumer group (KIP-848) for a caller that reads, commits and sends heartbeats in turn, such as a command.
 * It fails in an outage. Work that runs beside the heartbeats needs `Member.ts`.
 */
import * as Effect from "effect/Effect"
import type { ClientError } from "../connection/ClientError.ts"
import type { KafkaClient } from "../connection/KafkaClient.ts"
import { commit, heartbeat, type Identity, LEAVE_EPOCH, MEMBERSHIP_LOST } from "./MemberCalls.ts"
import type { Position } from "./Membership.ts"

const REBALANCE_TIMEOUT_MS = 45_000

export interface HeartbeatResult {
  /** Partitions of the topic that this member may read now. */
  readonly assigned: ReadonlySet<number>
  /** The time until the broker expects the next heartbeat. */
  readonly nextMs: number
}

export class GroupMember {
  readonly #client: KafkaClient
  readonly #names: Omit<Identity, "topicId">
  #identity: Identity | undefined
  #epoch = 0
  #owned: ReadonlySet<number> = new Set()

  constructor(client: KafkaClient, group: string, memberId: string, topic: string) {
    this.#client = client
    this.#names = { group, memberId, topic, rebalanceTimeoutMs: REBALANCE_TIMEOUT_MS }
  }

  /** Sends one heartbeat. `onRevoked` runs before the broker is told that revoked partitions are free. */
  heartbeat(
    onRevoked: (partitions: ReadonlySet<number>) => Effect.Effect<void, ClientError>
  ): Effect.Effect<HeartbeatResult, ClientError> {
    return Effect.gen({ self: this }, function* () {
      const heard = yield* Effect.catchIf(
        Effect.flatMap(this.#member, (member) => heartbeat(this.#client, member, this.#epoch, [...this.#owned])),
        ({ code }: ClientError) => MEMBERSHIP_LOST.has(code),
        () => Effect.undefined
      )
      this.#epoch = heard?.epoch ?? 0
      if (heard === undefined) this.#owned = new Set()
      const assigned = new Set(heard?.assigned ?? this.#owned)
      const revoked = this.#owned.difference(assigned)
      if (revoked.size > 0) yield* onRevoked(revoked)
      this.#owned = assigned
      // Other members are waiting for the revoked partitions.
      return { assigned, nextMs: heard === undefined || revoked.size > 0 ? 0 : heard.intervalMs }
    })
  }

  commit(positions: ReadonlyArray<Position>): Effect.Effect<void, ClientError> {
    if (positions.length === 0) return Effect.void
    return Effect.flatMap(this.#member, (member) => commit(this.#client, member, this.#epoch, positions))
  }

  /** Leaves the group, so that other members need not wait for the session timeout. That is all that a rejection costs. */
  readonly leave: Effect.Effect<void, ClientError> = Effect.suspend(() =>
    this.#epoch === 0 || this.#identity === undefined
      ? Effect.void
      : Effect.catchIf(
          Effect.asVoid(heartbeat(this.#client, this.#identity, LEAVE_EPOCH, [])),
          ({ kind, retriable }) => kind === "broker" && !retriable,
          () => Effect.void
        )
  )

  readonly #member: Effect.Effect<Identity, ClientError> = Effect.gen({ self: this }, function* () {
    const client = this.#client
    this.#identity ??= {
      ...this.#names,
      topicId: (yield* client.retry(() => client.placement(this.#names.topic))).topicId
    }
    return this.#identity
  })
}
