import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { expect, it } from "@effect/vitest"
import { Effect } from "effect"
import { make as makeAdd } from "../../../src/handlers/cluster/80_AddRaftVoter.ts"
import { make as makeRemove } from "../../../src/handlers/cluster/81_RemoveRaftVoter.ts"
import { MetadataLog } from "../../../src/metadata/MetadataLog.ts"
import { ask, onCluster } from "../ClusterHarness.ts"

it.effect("AddRaftVoter and RemoveRaftVoter reject what Apache Kafka rejects, with its codes", () =>
  onCluster({}, ({ log }) =>
    Effect.gen(function* () {
      const add = yield* Effect.provideService(makeAdd, MetadataLog, log.service)
      const remove = yield* Effect.provideService(makeRemove, MetadataLog, log.service)
      const [voter] = log.service.quorum().configuration.voters
      const named = { voterId: voter!.node, voterDirectoryId: "AAAAAAAAAAAAAAAAAAAAAQ" }
      const codes = yield* Effect.forEach(
        [
          ask(add, 1, { ...named, clusterId: "another", timeoutMs: 10 }),
          ask(add, 1, { ...named, clusterId: null, timeoutMs: 10 }),
          ask(remove, 0, { ...named, clusterId: "another" }),
          ask(remove, 0, { ...named, clusterId: null })
        ],
        (response) => Effect.map(response, ({ errorCode }) => errorCode)
      )
      const { INCONSISTENT_CLUSTER_ID, DUPLICATE_VOTER, VOTER_NOT_FOUND } = ErrorCode
      expect(codes).toEqual([INCONSISTENT_CLUSTER_ID, DUPLICATE_VOTER, INCONSISTENT_CLUSTER_ID, VOTER_NOT_FOUND])
    })
  )
)
