import { spawn } from "node:child_process"
import { resolve } from "node:path"
import { text } from "node:stream/consumers"
import { FetchApi } from "@chronik-effect/core/protocol/messages/01_Fetch.ts"
import { expect, it, onTestFinished } from "vitest"
import { BrokerProcess } from "../BrokerProcess.ts"
import { Peer } from "../raw/Peer.ts"
import { createTopic } from "../raw/Requests.ts"
import { describeNode } from "./NodeState.ts"

it("prints every node once, before its teardown, when a test, a poll, a wait or a hook times out", async () => {
  const args = ["node_modules/vitest/vitest.mjs", "run", "--config", "test/support/stalls/failing.config.ts"]
  const child = spawn(process.execPath, args, {
    cwd: resolve(import.meta.dirname, "../../.."),
    env: { ...process.env, NO_COLOR: "1" },
    stdio: ["ignore", "ignore", "pipe"]
  })
  onTestFinished(() => void child.kill())
  const output = await text(child.stderr)
  const reports = output
    .split("=== The nodes after: ")
    .slice(1)
    .map((report) => ({
      reason: report.split("\n", 1)[0],
      fibers: report.match(/: fibers\nFIBER /g)?.length,
      traces: report.match(/: trace --in-flight\n( *AGE |No requests are waiting)/g)?.length
    }))
  expect(reports, output).toEqual([
    { reason: expect.stringMatching(/^hangs: .*Test timed out/), fibers: 2, traces: 2 },
    { reason: "expect.poll() timed out", fibers: 2, traces: 2 },
    { reason: "a step takes more than 1 ms", fibers: 1, traces: 1 },
    { reason: expect.stringMatching(/^a hook: Hook timed out/), fibers: 1, traces: 1 }
  ])
  expect(output).toContain("--- test kit node 3: It is down")
})

it("shows a waiting request, and does not wait for a paused or a dead node", async () => {
  const node = await BrokerProcess.make({ args: ["--admin-port", "0"] })
  onTestFinished(() => node.dispose())
  await node.start()
  using peer = await Peer.connect(node.port)
  await createTopic(peer, "orders")
  const topics = [{ topic: "orders", partitions: [{ partition: 0, fetchOffset: 0, partitionMaxBytes: 1 }] }]
  const fetched = Promise.allSettled([peer.call(FetchApi, 11, { maxWaitMs: 600_000, minBytes: 1, topics })])
  await expect.poll(() => describeNode(node)).toContain("Fetch orders-0")
  process.kill(node.pid, "SIGSTOP")
  expect(await describeNode(node, 1)).toMatch(/fibers\nNo response within 1 ms.\n.*in-flight\nNo response/)
  await node.end()
  expect(await describeNode(node)).toContain("It is not running.")
  await fetched
})
