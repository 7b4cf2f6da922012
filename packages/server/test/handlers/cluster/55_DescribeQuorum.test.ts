import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { describe, expect, it } from "@effect/vitest"
import { Effect } from "effect"
import { make } from "../../../src/handlers/cluster/55_DescribeQuorum.ts"
import { make as makeUnregister } from "../../../src/handlers/cluster/64_UnregisterBroker.ts"
import { MetadataLog } from "../../../src/metadata/MetadataLog.ts"
import { registration } from "../../metadata/MetadataHarness.ts"
import { ask, onCluster } from "../ClusterHarness.ts"

describe("DescribeQuorum", () => {
  it.effect("describes a standalone node as a quorum of one", () =>
    onCluster({}, ({ log }) =>
      Effect.gen(function* () {
        const handler = yield* Effect.provideService(make, MetadataLog, log.service)
        for (const version of [0, 1, 2]) {
          const topics = [
            { topicName: "__cluster_metadata", partitions: [{ partitionIndex: 0 }, { partitionIndex: 1 }] }
          ]
          const response = yield* ask(handler, version, { topics })
          const [quorum, other] = response.topics[0]!.partitions
          expect(quorum).toMatchObject({ errorCode: ErrorCode.NONE, leaderId: 1, leaderEpoch: 3, observers: [] })
          expect(quorum!.currentVoters).toMatchObject([{ replicaId: 1, logEndOffset: quorum!.highWatermark }])
          expect(other!.errorCode).toBe(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)
          if (version === 2) expect(response.nodes.map(({ nodeId }) => nodeId)).toEqual([1])
        }
      })
    )
  )
})

describe("UnregisterBroker", () => {
  it.effect("unregisters only a broker that is down", () =>
    onCluster({ commands: [registration(1), registration(2)] }, ({ store }) =>
      Effect.gen(function* () {
        const handler = yield* makeUnregister
        expect((yield* ask(handler, 0, { brokerId: 2 })).errorCode).toBe(ErrorCode.INVALID_REQUEST)
        const { incarnation } = store.image().brokers.get(2)!
        yield* store.propose({ _tag: "FenceNode", nodeId: 2, incarnation, fenced: true })
        expect(yield* ask(handler, 0, { brokerId: 2 })).toMatchObject({ errorCode: ErrorCode.NONE, errorMessage: null })
        expect([...store.image().brokers.keys()]).toEqual([1])
        expect((yield* ask(handler, 0, { brokerId: 2 })).errorCode).toBe(ErrorCode.BROKER_ID_NOT_REGISTERED)
      })
    )
  )
})
