/** Plans and lags on a cluster with many groups. */
import { setGroupOffsets } from "@chronik-effect/client/admin/GroupAdmin.ts"
import { makeKafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { groupLags } from "@chronik-effect/server/admin/handlers/GroupLags.ts"
import { startBroker } from "@chronik-effect/testkit/index.ts"
import { Effect } from "effect"
import { expect, it } from "vitest"
import { commandLine } from "../../../../test/support/CommandLine.ts"
import { fileWith } from "../apply/Files.ts"

const commit = (bootstrap: string, topic: string, groups: ReadonlyArray<string>): Promise<unknown> =>
  Effect.flatMap(makeKafkaClient({ bootstrap }), (client) =>
    Effect.forEach(groups, (group) => setGroupOffsets(client, group, [{ topic, partition: 0, offset: 0 }]), {
      concurrency: 50
    })
  ).pipe(Effect.scoped, Effect.runPromise)

it("finds the readers of all pruned topics among 1,000 old groups, in a few requests", async () => {
  await using broker = await startBroker({ topics: ["kept", "a", "b", "c"] })
  await commit(
    broker.bootstrap,
    "kept",
    Array.from({ length: 1_000 }, (_, at) => `old-${at}`)
  )
  for (const topic of ["a", "b"]) await commit(broker.bootstrap, topic, [`reader-${topic}`])
  await broker.produce("b", { value: "unread" })
  const file = fileWith("topics: { kept: {} }")
  const { stdout } = await commandLine("apply", file, "--prune", "--dry-run", "--json", "-b", broker.bootstrap)
  expect(JSON.parse(stdout)).toMatchObject({
    effects: [{ topic: "a" }, { group: "reader-a" }, { topic: "b" }, { group: "reader-b" }, { topic: "c" }],
    warnings: expect.arrayContaining([expect.stringContaining("records of b that they have not read: reader-b")]),
    unknowns: []
  })
  expect(broker.requests({ api: "OffsetFetch" })).toHaveLength(8)
})

it("asks again for a group that has moved, and reports a group that it cannot read", async () => {
  await using broker = await startBroker({ topics: ["a"] })
  await commit(broker.bootstrap, "a", ["reader"])
  const words = ["apply", fileWith("topics: {}"), "--prune", "--dry-run", "--json", "-b", broker.bootstrap]
  const plan = async () => JSON.parse((await commandLine(...words)).stdout)
  broker.faults.on("OffsetFetch").times(1).error("NOT_COORDINATOR")
  expect(await plan()).toMatchObject({ effects: [{ topic: "a" }, { group: "reader" }], unknowns: [] })
  broker.faults.on("OffsetFetch").error("GROUP_AUTHORIZATION_FAILED")
  expect((await plan()).unknowns).toEqual([expect.stringContaining("GROUP_AUTHORIZATION_FAILED")])
})

it("reads the starts and the ends for the lags of many groups in one request each", async () => {
  const names = ["a", "b", "c"]
  await using broker = await startBroker({ topics: names })
  for (const name of names) await commit(broker.bootstrap, name, [name])
  await broker.produce("b", { value: "unread" })
  const lags = await Effect.flatMap(makeKafkaClient({ bootstrap: broker.bootstrap }), (client) =>
    groupLags(
      client,
      names.map((groupId) => ({ groupId, groupType: "classic", groupState: "Empty" }))
    )
  ).pipe(Effect.scoped, Effect.runPromise)
  expect(Object.fromEntries(lags)).toEqual({ a: { lag: 0 }, b: { lag: 1 }, c: { lag: 0 } })
  expect(broker.requests({ api: "ListOffsets" })).toHaveLength(2)
})
