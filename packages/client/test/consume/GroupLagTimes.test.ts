import { MetadataApi } from "@chronik-effect/core/protocol/messages/03_Metadata.ts"
import { Operation, operationBits } from "@chronik-effect/core/security/Acl.ts"
import { Effect } from "effect"
import { expect, it } from "vitest"
import { withLagTimes } from "../../src/consume/GroupLagTimes.ts"
import type { LagPlace, LagTimes } from "../../src/consume/LagTimes.ts"
import { BROKERS, ledBy, on, play } from "../MemoryCluster.ts"

const { ALTER, DELETE, DESCRIBE, DESCRIBE_CONFIGS, READ, WRITE } = Operation
const NOT_REPORTED = -(2 ** 31)

/** Knows every age, as if it had read the records for another user. The cast leaves out the members that go unused. */
const remembered = {
  measure: (_: unknown, places: ReadonlyArray<LagPlace>) => Effect.succeed(new Map(places.map((one) => [one, 7])))
} as unknown as LagTimes

it.each<[string, number, number | null]>([
  ["Read", operationBits([READ, DESCRIBE]), 7],
  ["Describe", operationBits([DESCRIBE]), null],
  ["the other permissions", operationBits([ALTER, DELETE, DESCRIBE, DESCRIBE_CONFIGS, WRITE]), null],
  ["no permission", 0, null],
  ["a broker that reports no permissions", NOT_REPORTED, 7]
])("the age of a topic's record, with %s", (_, bits, expected) => {
  const granted: Record<string, number> = { tried: bits, readable: operationBits([READ, DESCRIBE]) }
  const metadata = on(MetadataApi, ({ topics, includeTopicAuthorizedOperations: isAsked }) => ({
    brokers: BROKERS,
    topics: (topics ?? []).map(({ name }) => ({
      name,
      partitions: ledBy(1),
      topicAuthorizedOperations: isAsked ? granted[name!]! : NOT_REPORTED
    }))
  }))
  const positions = Object.keys(granted).map((topic) => ({ topic, partition: 0, committed: 0, end: 1, lag: 1 }))
  const { result } = play([metadata], (client) =>
    withLagTimes(client, "g", positions, remembered, { readsPerLeader: 9, timeoutMs: 1_000 })
  )
  expect(result.map(({ lagMs }) => lagMs)).toEqual([expected, 7])
})
