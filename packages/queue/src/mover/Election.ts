/**
 * Elects one process to do some work: the leader of a classic group. Only that protocol lets a client choose its session
 * timeout, and so how soon a process that has crashed is replaced.
 */

import { brokerError, type ClientError } from "@chronik-effect/client/connection/ClientError.ts"
import type { Connection } from "@chronik-effect/client/connection/Connection.ts"
import type { KafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { EMPTY_BYTES } from "@chronik-effect/core/base/Bytes.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { toGroup } from "@chronik-effect/core/protocol/codec/Destination.ts"
import { OffsetCommitApi } from "@chronik-effect/core/protocol/messages/08_OffsetCommit.ts"
import { JoinGroupApi } from "@chronik-effect/core/protocol/messages/11_JoinGroup.ts"
import { HeartbeatApi } from "@chronik-effect/core/protocol/messages/12_Heartbeat.ts"
import { LeaveGroupApi } from "@chronik-effect/core/protocol/messages/13_LeaveGroup.ts"
import { SyncGroupApi } from "@chronik-effect/core/protocol/messages/14_SyncGroup.ts"
import { onGroup } from "@chronik-effect/core/security/Denial.ts"
import * as Deferred from "effect/Deferred"
import * as Effect from "effect/Effect"
import * as Scope from "effect/Scope"
import type { Progress } from "./Lane.ts"

export const PROTOCOL_TYPE = "chronik-queue"
const PROTOCOL = "leader"
const HEARTBEAT_MS = 1_100
const SESSION_MS = 10_000
/** Kafka's default for consumers, which every broker allows. */
const LONG_SESSION_MS = 45_000
const REBALANCE_MS = 60_000
const JOIN_AGAIN: ReadonlyArray<number> = [
  ErrorCode.MEMBER_ID_REQUIRED,
  ErrorCode.UNKNOWN_MEMBER_ID,
  ErrorCode.ILLEGAL_GENERATION,
  ErrorCode.REBALANCE_IN_PROGRESS
]

/** The time from one rebalance to the next. */
export interface Term {
  readonly isLeader: boolean
  /** The coordinator rejects the offsets of an earlier generation. */
  readonly member: { readonly groupId: string; readonly memberId: string; readonly generationId: number }
  /** Asks at once whether the term is ending. */
  readonly heartbeat: Effect.Effect<unknown>
  /** Once this is done, the leader must commit its work and join again. The others wait for that. */
  readonly ending: Deferred.Deferred<void>
  readonly commit: (
    topic: { readonly name: string; readonly topicId: string },
    offsets: ReadonlyArray<Progress>
  ) => Effect.Effect<void, ClientError>
}

export class Election {
  readonly #client: KafkaClient
  readonly #groupId: string
  #memberId = ""
  #sessionTimeoutMs = SESSION_MS

  constructor(client: KafkaClient, groupId: string) {
    this.#client = client
    this.#groupId = groupId
  }

  #check(code: number, harmless: ReadonlyArray<number> = []): Effect.Effect<void, ClientError> {
    return code === ErrorCode.NONE || harmless.includes(code)
      ? Effect.void
      : brokerError(code, `Group ${this.#groupId}`, null, [onGroup("READ", this.#groupId)])
  }

  /** Fails if the client may not join the group. */
  readonly requireAccess: Effect.Effect<void, ClientError> = Effect.suspend(() =>
    this.#client.send(HeartbeatApi, { groupId: this.#groupId, memberId: "none" }, ({ errorCode }) =>
      this.#check(errorCode, JOIN_AGAIN)
    )
  )

  /** Joins the group, and sends heartbeats until the scope closes. */
  readonly nextTerm: Effect.Effect<Term, ClientError, Scope.Scope> = Effect.flatMap(Effect.scope, (scope) =>
    this.#client.at(toGroup(this.#groupId), ({ address }) => {
      const colon = address.lastIndexOf(":")
      // A join blocks its connection until all members have joined.
      const own = this.#client.dedicated({ host: address.slice(0, colon), port: Number(address.slice(colon + 1)) })
      return Effect.flatMap(Scope.fork(scope), (attempt) =>
        Effect.flatMap(own, (connection) => this.#join(connection)).pipe(
          Scope.provide(attempt),
          Effect.onExit((exit) => (exit._tag === "Failure" ? Scope.close(attempt, exit) : Effect.void))
        )
      )
    })
  )

  #join(connection: Connection): Effect.Effect<Term, ClientError, Scope.Scope> {
    return Effect.gen({ self: this }, function* () {
      const group = { groupId: this.#groupId, protocolType: PROTOCOL_TYPE }
      for (;;) {
        const request = {
          ...group,
          memberId: this.#memberId,
          sessionTimeoutMs: this.#sessionTimeoutMs,
          rebalanceTimeoutMs: REBALANCE_MS,
          protocols: [{ name: PROTOCOL, metadata: EMPTY_BYTES }]
        }
        const joined = yield* connection.request(JoinGroupApi, request, REBALANCE_MS)
        const { errorCode, memberId, generationId } = joined
        if (errorCode === ErrorCode.INVALID_SESSION_TIMEOUT) this.#sessionTimeoutMs = LONG_SESSION_MS
        yield* this.#check(errorCode, JOIN_AGAIN)
        this.#memberId = errorCode === ErrorCode.UNKNOWN_MEMBER_ID ? "" : memberId || this.#memberId
        if (errorCode !== ErrorCode.NONE) continue
        const member = { ...group, memberId, generationId }
        const synced = yield* connection.request(SyncGroupApi, { ...member, protocolName: PROTOCOL }, REBALANCE_MS)
        yield* this.#check(synced.errorCode, JOIN_AGAIN)
        if (synced.errorCode !== ErrorCode.NONE) continue
        const ending = Deferred.makeUnsafe<void>()
        const end = Deferred.succeed(ending, undefined)
        const heartbeat = Effect.suspend(() => connection.request(HeartbeatApi, member)).pipe(
          Effect.flatMap((beat) => (beat.errorCode === ErrorCode.NONE ? Effect.void : end)),
          // The next join reports an error that lasts.
          Effect.catch(() => end)
        )
        yield* Effect.forkScoped(Effect.forever(Effect.delay(heartbeat, HEARTBEAT_MS)))
        const commit = this.#committer(memberId, generationId)
        return { isLeader: joined.leader === memberId, member, heartbeat, ending, commit }
      }
    })
  }

  #committer(memberId: string, generationIdOrMemberEpoch: number): Term["commit"] {
    const member = { groupId: this.#groupId, memberId, generationIdOrMemberEpoch }
    return (topic, offsets) => {
      const partitions = offsets.map(({ partition, offset, metadata }) => ({
        partitionIndex: partition,
        committedOffset: offset,
        committedMetadata: metadata
      }))
      return this.#client.send(OffsetCommitApi, { ...member, topics: [{ ...topic, partitions }] }, ({ topics }) =>
        Effect.forEach(topics[0]?.partitions ?? [], ({ errorCode }) => this.#check(errorCode), { discard: true })
      )
    }
  }

  /** Lets another process take over before the session has timed out. */
  readonly leave: Effect.Effect<unknown, ClientError> = Effect.suspend(() =>
    this.#memberId === ""
      ? Effect.void
      : this.#client.at(toGroup(this.#groupId), (connection) =>
          connection.request(LeaveGroupApi, { groupId: this.#groupId, members: [{ memberId: this.#memberId }] })
        )
  )
}
