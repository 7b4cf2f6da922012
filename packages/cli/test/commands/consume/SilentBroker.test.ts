import { createTopic } from "@chronik-effect/client/admin/TopicAdmin.ts"
import { makeKafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { startCluster } from "@chronik-effect/testkit/index.ts"
import { Effect } from "effect"
import { expect, it } from "vitest"
import { commandLine } from "../../../../../test/support/CommandLine.ts"

it.each([
  [
    "continues at the next leader of a frozen broker",
    [
      [1, 2, 3],
      [2, 3, 1]
    ],
    0
  ],
  ["does not wait for a frozen broker that has the only replica", [[1], [2]], 1]
])("consume --follow %s", async (_, assignments, partition) => {
  await using cluster = await startCluster({ nodes: 3 })
  const client = makeKafkaClient({ bootstrap: cluster.bootstrap })
  await Effect.runPromise(Effect.scoped(Effect.flatMap(client, (one) => createTopic(one, { name: "t", assignments }))))
  using gate = cluster.faults.on("Fetch").hold()
  // No request times out.
  const consumed = commandLine("consume", "t", "--follow", "-n", "1", "-b", cluster.bootstrap, "--timeout", "3600")
  await gate.waitUntilHeld()
  await cluster.pause(1)
  gate.open()
  await cluster.produce("t", { value: "v", partition })
  expect(await consumed).toMatchObject({ code: 0, stdout: "v\n" })
})
