import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { MetadataApi } from "@chronik-effect/core/protocol/messages/03_Metadata.ts"
import { FindCoordinatorApi } from "@chronik-effect/core/protocol/messages/10_FindCoordinator.ts"
import { ConsumerGroupHeartbeatApi } from "@chronik-effect/core/protocol/messages/68_ConsumerGroupHeartbeat.ts"
import { Effect } from "effect"
import { expect, it } from "vitest"
import { makeKafkaClient } from "../../src/connection/KafkaClient.ts"
import { GroupMember } from "../../src/consume/GroupMember.ts"
import { startFakeBroker } from "../FakeBroker.ts"

const OFFERED = [MetadataApi, FindCoordinatorApi, ConsumerGroupHeartbeatApi].map((api) => ({
  api,
  minVersion: 0,
  maxVersion: api === MetadataApi ? 12 : 1
}))

const heartbeatAfter = async (...errors: Array<number>) => {
  await using broker = await startFakeBroker(OFFERED, ({ apiKey, reply }) => {
    const self = { nodeId: 1, host: "127.0.0.1", port: broker.port }
    if (apiKey === MetadataApi.key) reply({ brokers: [self], controllerId: 1, topics: [{ name: "t" }] })
    else if (apiKey === FindCoordinatorApi.key) reply(self)
    else reply({ errorCode: errors.shift() ?? ErrorCode.NONE, memberEpoch: 1, heartbeatIntervalMs: 7 })
  })
  const joining = Effect.flatMap(
    makeKafkaClient({ bootstrap: `127.0.0.1:${broker.port}`, timeoutMs: 60_000 }),
    (client) => new GroupMember(client, "g", "m", "t").heartbeat(() => Effect.void)
  )
  return await Effect.runPromise(Effect.scoped(joining))
}

it("repeats a heartbeat while the coordinator moves or loads", async () => {
  const { nextMs } = await heartbeatAfter(ErrorCode.NOT_COORDINATOR, ErrorCode.COORDINATOR_LOAD_IN_PROGRESS)
  expect(nextMs).toBe(7)
})

it("fails on an error that a retry cannot resolve", async () => {
  await expect(heartbeatAfter(ErrorCode.GROUP_AUTHORIZATION_FAILED)).rejects.toThrow("GROUP_AUTHORIZATION_FAILED")
})
