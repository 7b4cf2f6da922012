import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { expect, it } from "vitest"
import { boundsOf } from "../../src/mirror/source/Bounds.ts"
import { write } from "./Commands.ts"
import { limitedSource } from "./LimitedSource.ts"
import { run, startPair } from "./Pair.ts"

it.each([
  [8, { end: 1 }],
  [9, { code: ErrorCode.UNKNOWN_LEADER_EPOCH }]
])("with a wrong leader epoch in version %i of Metadata, a partition has %j", async (version, expected) => {
  await using pair = await startPair()
  await write(pair.source, "orders", "a")
  using old = await limitedSource(pair.source.bootstrap, {
    newest: (api) => (api === "Metadata" ? version : undefined)
  })
  const source = await pair.connect(old)
  const metadata = await run(source.metadata(["orders"]))
  Object.assign(metadata.topics[0]!.partitions[0]!, { leaderEpoch: 99 })
  const bounds = await run(boundsOf(source, metadata, [{ topic: "orders", partition: 0 }]))
  expect(bounds("orders", 0)).toMatchObject(expected)
})
