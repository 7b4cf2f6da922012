import { startBroker, startCluster } from "@chronik-effect/testkit/index.ts"
import { expect, it } from "vitest"
import { commandLine } from "../../../../../test/support/CommandLine.ts"

const THROTTLE = "leader.replication.throttled.rate"

it("shows a throttle that was left on, until it is removed", async () => {
  await using cluster = await startCluster({ nodes: 3 })
  const run = (...argv: Array<string>) => commandLine(...argv, "-b", cluster.bootstrap)
  const warning = `On nodes 1, 2, 3: ${THROTTLE} limits reassignments and rebuilds to 3145728 bytes per second.`
  const shown = { code: 0, stdout: expect.stringContaining(warning) }

  expect(await run("config", "alter", "broker", "--set", `${THROTTLE}=3MB`)).toMatchObject({ code: 0 })
  await expect.poll(() => run("cluster", "status")).toMatchObject(shown)
  await expect.poll(() => run("doctor")).toMatchObject(shown)

  await run("config", "alter", "broker", "--unset", THROTTLE)
  await expect.poll(() => run("doctor")).toMatchObject({ code: 0, stdout: expect.not.stringContaining(THROTTLE) })
})

it("says how to change a static config", async () => {
  await using broker = await startBroker()
  const alter = ["config", "alter", "broker", "--set", "offsets.retention.minutes=60"]
  expect(await commandLine(...alter, "-b", broker.bootstrap)).toMatchObject({
    code: 1,
    stderr: expect.stringMatching(/\[offsets.retention.minutes\]\. Change them .* restart the nodes one at a time\.\n/)
  })
})
