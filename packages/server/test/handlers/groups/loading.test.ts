/** Clients end if a heartbeat or SyncGroup gets COORDINATOR_LOAD_IN_PROGRESS, so those get Kafka's responses. */
import { type GroupCommand, rejection } from "@chronik-effect/core/group/model/Commands.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { expect, it } from "@effect/vitest"
import { Effect } from "effect"
import { GroupCoordinator } from "../../../src/coordinator/GroupCoordinator.ts"
import * as Heartbeat from "../../../src/handlers/groups/12_Heartbeat.ts"
import * as SyncGroup from "../../../src/handlers/groups/14_SyncGroup.ts"
import { callerOf } from "../Caller.ts"

const { COORDINATOR_LOAD_IN_PROGRESS, NONE, NOT_COORDINATOR, REBALANCE_IN_PROGRESS } = ErrorCode
const MEMBER = { groupId: "g", generationId: 1, memberId: "m", groupInstanceId: null }
const SYNC = { ...MEMBER, protocolType: "consumer", protocolName: "range", assignments: [] }

it.effect.each([
  [COORDINATOR_LOAD_IN_PROGRESS, NONE, REBALANCE_IN_PROGRESS],
  [NOT_COORDINATOR, NOT_COORDINATOR, NOT_COORDINATOR]
] as const)("the coordinator's error, a heartbeat's and SyncGroup's are %j", ([cause, beat, sync]) =>
  Effect.gen(function* () {
    expect(yield* (yield* Heartbeat.make).handle(MEMBER, callerOf(4))).toMatchObject({ errorCode: beat })
    expect(yield* (yield* SyncGroup.make).handle(SYNC, callerOf(5))).toMatchObject({ errorCode: sync })
  }).pipe(
    Effect.provideService(GroupCoordinator, {
      ask: (command: GroupCommand) => Effect.succeed(rejection(command, cause))
    } as never)
  )
)
