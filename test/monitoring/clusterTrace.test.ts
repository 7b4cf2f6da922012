/** Traces across the nodes of a cluster, of which only the first has an admin port. */

import { connectAdmin } from "@chronik-effect/admin/promises.ts"
import { afterAll, expect, it } from "vitest"
import { type LoggedSpan, SpanLog } from "../../packages/server/test/observe/SpanLog.ts"
import { Peer } from "../support/raw/Peer.ts"
import { createTopic } from "../support/raw/Requests.ts"
import { ANY_PORT, Site } from "../support/Site.ts"

const nodeOf = ({ attributes }: LoggedSpan) => attributes.get("chronik.node")

const log = new SpanLog()
const site = new Site()
afterAll(() => site[Symbol.asyncDispose]())
await site.startCluster(3, (id) => ({
  admin: id === 1 ? ANY_PORT : "off",
  durability: "ephemeral",
  observer: log.observer
}))

it("a CreateTopics request and its commit on the controller are one trace", async () => {
  for (const [i, { port }] of site.nodes.entries()) {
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
  const admin = connectAdmin({ address: `127.0.0.1:${site.node().report.admin!.port}` })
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
  const admin = connectAdmin({ address: `127.0.0.1:${site.node().report.admin!.port}` })
  await site.shutDown(3)
  const missing = [{ node: 3, problem: expect.stringContaining("Node 3") }]
  const followed = admin.followClusterTraces({ api: "CreateTopics", clientId: "followed" })[Symbol.asyncIterator]()
  expect((await followed.next()).value).toEqual({ traces: [], missing })
  for (const [i, node] of [2, 1, 2].entries()) {
    using peer = await Peer.connect(site.node(node).port)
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
