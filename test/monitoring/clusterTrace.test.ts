/** Traces across the nodes of a cluster, of which only the first has an admin port. */

import { connectAdmin } from "@chronik-effect/admin/promises.ts"
import { afterAll, expect, it } from "vitest"
import { startCluster } from "../../packages/server/src/Cluster.ts"
import { defaultNodeConfig } from "../../packages/server/src/config/NodeConfig.ts"
import { type LoggedSpan, SpanLog } from "../../packages/server/test/observe/SpanLog.ts"
import { ANY_PORT } from "../support/AdminPort.ts"
import { freePort } from "../support/Ports.ts"
import { Peer } from "../support/raw/Peer.ts"
import { createTopic } from "../support/raw/Requests.ts"

const nodeOf = ({ attributes }: LoggedSpan) => attributes.get("chronik.node")

const log = new SpanLog()
const ports = [await freePort(), await freePort(), await freePort()]
const peers = ports.map((port, i) => ({ node: i + 1, host: "127.0.0.1", port }))
const values = { ...defaultNodeConfig, peers, kafkaPort: 0, observer: log.observer }
const nodes = await Promise.all(
  peers.map(({ node }) =>
    startCluster({
      ...values,
      nodeId: node,
      admin: node === 1 ? ANY_PORT : "off",
      durability: "ephemeral",
      logLevel: "none"
    })
  )
)
afterAll(async () => void (await Promise.all(nodes.map((node) => node.close()))))

it("a CreateTopics request and its commit on the controller are one trace", async () => {
  for (const [i, { port }] of nodes.entries()) {
    const peer = await Peer.connect(port)
    await createTopic(peer, `orders-${i}`)
    peer.end()
  }

  /** The names and nodes of a span's ancestors and of the span itself. */
  const pathTo = (span: LoggedSpan): ReadonlyArray<readonly [string, unknown]> => {
    const parent = log.spans.find(({ spanId, traceId }) => spanId === span.parent?.spanId && traceId === span.traceId)
    return [...(parent === undefined ? [] : pathTo(parent)), [span.name, nodeOf(span)]]
  }
  const paths = () =>
    log
      .named("metadata commit")
      .map(pathTo)
      .filter(([root]) => root![0] === "CreateTopics")
  await expect.poll(() => new Set(paths().map(([root]) => root![1])).size).toBe(3)
  const forwarded = paths().filter((path) => path[0]![1] !== path.at(-1)![1])
  expect(forwarded.length).toBeGreaterThan(0)
  for (const path of forwarded) {
    expect(path.map(([name]) => name)).toEqual(["CreateTopics", "metadata propose", "metadata commit"])
  }
  expect(log.named("raft election").length).toBeGreaterThan(0)
})

it("the lag as time covers partitions that only another node has", async () => {
  const admin = connectAdmin({ address: `127.0.0.1:${nodes[0]!.report.admin!.port}` })
  await admin.createTopic({ topic: "spread", partitions: 3, replicationFactor: 1 })
  for (const partition of [0, 1, 2]) await admin.produce({ topic: "spread", records: [{ value: "v", partition }] })
  // Consecutive names have different coordinators.
  for (const group of "abcdef") await admin.resetGroup({ group, topics: [{ topic: "spread" }], to: "earliest" })
  const isPositive = expect.toSatisfy((value) => value > 0)
  await expect
    .poll(() => admin.group({ group: "a" }))
    .toMatchObject({ positions: Array(3).fill({ lagMs: isPositive }) })
  const first = async (search: string) => (await admin.metrics({ search })).metrics[0]!.samples[0]?.value
  await expect.poll(async () => [await first("group_lag_seconds"), await first("unmeasured")]).toEqual([isPositive, 0])
})

it("one node lists and follows the traces of another, and names a node that does not respond", async () => {
  const admin = connectAdmin({ address: `127.0.0.1:${nodes[0]!.report.admin!.port}` })
  await nodes.pop()!.close()
  const missing = [{ node: 3, problem: expect.stringContaining("Node 3") }]
  const followed = admin.followClusterTraces({ api: "CreateTopics", clientId: "followed" })[Symbol.asyncIterator]()
  expect((await followed.next()).value).toEqual({ traces: [], missing })
  for (const [i, node] of [2, 1, 2].entries()) {
    using peer = await Peer.connect(nodes[node - 1]!.port)
    await createTopic(peer, `ignored-${i}`)
    peer.clientId = "followed"
    await createTopic(peer, `followed-${i}`)
    expect((await followed.next()).value).toMatchObject({ traces: [{ node, clientId: "followed" }], missing })
  }
  await followed.return!()
  await expect
    .poll(async () => (await admin.cluster()).nodes.map(({ disk }) => disk && disk.usedBytes > 65_536))
    .toEqual([true, true, undefined])
  expect(await admin.clusterTraces({ api: "CreateTopics", order: "last", limit: 3 })).toMatchObject({
    traces: expect.arrayContaining([1, 2].map((node) => expect.objectContaining({ node }))),
    missing
  })
})
