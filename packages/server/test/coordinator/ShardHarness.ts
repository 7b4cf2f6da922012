/** A coordinator shard on an in-memory log and a test clock, and commands to send to it. */

import { ZERO_UUID } from "@chronik-effect/core/base/Uuid.ts"
import { GroupMachine } from "@chronik-effect/core/group/GroupMachine.ts"
import { fetchOffsets } from "@chronik-effect/core/group/GroupViews.ts"
import { rebalanceWaitedFor, rebalanceWaitsFor } from "@chronik-effect/core/group/GroupWaits.ts"
import type { GroupCommand, GroupResult, JoinCommand } from "@chronik-effect/core/group/model/Commands.ts"
import { rejection } from "@chronik-effect/core/group/model/Commands.ts"
import type { GroupRecord } from "@chronik-effect/core/group/model/GroupRecord.ts"
import { decodeGroupRecord, encodeGroupRecord } from "@chronik-effect/core/group/RecordCodec.ts"
import { defaultConsumerEnvironment } from "@chronik-effect/core/group/state/ConsumerEnvironment.ts"
import { it } from "@effect/vitest"
import { Effect, type Scope } from "effect"
import { defaultGroupConfig } from "../../../core/test/group/DefaultConfig.ts"
import { Actor } from "../../src/actor/Actor.ts"
import { Deadlines } from "../../src/actor/Deadlines.ts"
import { makeWallClock } from "../../src/actor/WallClock.ts"
import type { CoordinatorKind } from "../../src/coordinator/CoordinatorKind.ts"
import { CoordinatorShard } from "../../src/coordinator/CoordinatorShard.ts"
import { StoredState } from "../../src/memory/StoredState.ts"
import { type Ambient, withAmbient } from "../Ambient.ts"
import type { MemoryLog } from "./MemoryLog.ts"

const config = { ...defaultGroupConfig, initialRebalanceDelayMs: 0 }
export const groupKind: CoordinatorKind<GroupMachine, GroupCommand, GroupRecord, GroupResult> = {
  makeMachine: (room) => new GroupMachine(config, defaultConsumerEnvironment, room),
  prepare: () => Effect.void,
  encode: encodeGroupRecord,
  decode: decodeGroupRecord,
  rejection,
  waitsFor: rebalanceWaitsFor,
  waitedFor: rebalanceWaitedFor
}
export type Shard = CoordinatorShard<GroupMachine, GroupCommand, GroupRecord, GroupResult>

export const openShard = <M, C, R, A>(
  log: MemoryLog,
  kind: CoordinatorKind<M, C, R, A>
): Effect.Effect<CoordinatorShard<M, C, R, A>, never, Ambient | Deadlines | Scope.Scope> =>
  Effect.gen(function* () {
    const { now } = makeWallClock(yield* Effect.clockWith(Effect.succeed))
    const memory = { stored: yield* StoredState, tenancy: () => "fixed" as const }
    return new CoordinatorShard(log, kind, { spawn: yield* Actor.spawner, deadlines: yield* Deadlines, now, ...memory })
  })

export const open = (log: MemoryLog): Effect.Effect<Shard, never, Ambient | Deadlines | Scope.Scope> =>
  openShard(log, groupKind)

export const join = (clientId: string, more: Partial<JoinCommand> = {}): JoinCommand => ({
  _tag: "Join",
  groupId: "g",
  memberId: "",
  groupInstanceId: null,
  clientId,
  clientHost: "/127.0.0.1",
  sessionTimeoutMs: 10_000,
  rebalanceTimeoutMs: 60_000,
  protocolType: "consumer",
  protocols: [{ name: "range", metadata: new Uint8Array([1]) }],
  requireKnownMemberId: false,
  supportsSkippingAssignment: true,
  uuid: "1",
  kafkaUuid: "uuid1",
  ...more
})

export { commit, consumerBeat } from "./GroupCommands.ts"

export const member = { groupId: "g", generationId: 1, memberId: "a-1", groupInstanceId: null }
export const sync = { _tag: "Sync", ...member, protocolType: null, protocolName: null, assignments: [] } as const
export const heartbeat = { _tag: "Heartbeat", ...member } as const

export const offsetOf = (shard: Shard, groupId = "g") =>
  shard.read(
    (machine) =>
      fetchOffsets(machine, groupId, [{ name: "t", topicId: ZERO_UUID, partitionIndexes: [0] }], false)[0]!
        .partitions[0]!.committedOffset,
    (errorCode) => -1000 - errorCode
  )

export const virtual = (name: string, test: () => Effect.Effect<void, never, Ambient | Deadlines | Scope.Scope>) =>
  it.effect(name, () => Effect.provide(Effect.scoped(test()), Deadlines.layer).pipe(withAmbient))
