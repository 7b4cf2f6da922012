/** The traces of an archive round and of a restore, as an OpenTelemetry collector receives them. */
import { once } from "node:events"
import { mkdtempDisposableSync } from "node:fs"
import { createServer } from "node:http"
import { tmpdir } from "node:os"
import { join } from "node:path"
import { json } from "node:stream/consumers"
import { connectAdmin } from "@chronik-effect/admin/promises.ts"
import type { OtlpSpan } from "@chronik-effect/server/admin/otlp/OtlpTraces.ts"
import { startCluster } from "@chronik-effect/server/Cluster.ts"
import { defaultNodeConfig } from "@chronik-effect/server/config/NodeDefaults.ts"
import { afterAll, expect, it, onTestFinished } from "vitest"
import { ANY_PORT, startNode } from "../support/AdminPort.ts"
import { freePort } from "../support/Ports.ts"

const spans: Array<OtlpSpan> = []
const collector = createServer((request, response) => {
  const accept = (body: unknown): void => {
    spans.push(
      ...(body as { resourceSpans: [{ scopeSpans: [{ spans: Array<OtlpSpan> }] }] }).resourceSpans[0].scopeSpans[0]
        .spans
    )
    response.end("{}")
  }
  // A node that stops abandons its request.
  void json(request).then(accept, () => response.destroy())
})
const port = await freePort()
await once(collector.listen(port, "127.0.0.1"), "listening")
const folder = mkdtempDisposableSync(join(tmpdir(), "chronik-archive-trace-"))
afterAll(() => {
  collector.close().closeAllConnections()
  folder.remove()
})

const traces = {
  url: `http://127.0.0.1:${port}/`,
  headers: {},
  protocol: "http/json",
  gzip: false,
  timeoutMs: 60_000,
  periodMs: 100
} as const
const otlp = { traces, metrics: undefined, resource: {} }
const values = { ...defaultNodeConfig, kafkaPort: 0, admin: ANY_PORT, logLevel: "none", otlp } as const

const pathOf = ({ name, traceId, parentSpanId }: OtlpSpan): string => {
  const parent = spans.find((span) => span.spanId === parentSpanId && span.traceId === traceId)
  return parent === undefined ? name : `${pathOf(parent)} > ${name}`
}
const pathsTo = (names: RegExp) => [...new Set(spans.filter(({ name }) => names.test(name)).map(pathOf))].sort()

it("shows the steps of an archive round on all nodes, and the steps of a restore", async () => {
  const archive = join(folder.path, "archive")
  const ports = [await freePort(), await freePort(), await freePort()]
  const peers = ports.map((port, i) => ({ node: i + 1, host: "127.0.0.1", port }))
  const nodes = await Promise.all(
    peers.map(({ node }) =>
      startCluster({ ...values, peers, archive, nodeId: node, dataDir: join(folder.path, `${node}`) })
    )
  )
  onTestFinished(async () => void (await Promise.all(nodes.map((node) => node.close()))))
  const admin = connectAdmin({ address: `127.0.0.1:${nodes[0]!.report.admin!.port}` })
  await admin.createTopic({ topic: "orders", partitions: 3, replicationFactor: 1 })
  await admin.produce({ topic: "orders", records: [0, 1, 2].map((partition) => ({ value: "v", partition })) })
  await admin.syncArchive()
  await expect.poll(() => spans.filter(({ name }) => name === "archive upload").length).toBeGreaterThanOrEqual(3)
  const steps = () => pathsTo(/^(Archiver\.|Journal\.|archive upload)/)
  // A change of the controller would add further steps.
  await expect
    .poll(steps)
    .toEqual(
      expect.arrayContaining([
        "archive round > Archiver.cut",
        "archive round > Archiver.offload",
        "archive round > Journal.append",
        "archive round > Journal.append > Journal.check",
        "archive round > Journal.check",
        "archive round > Journal.open",
        "archive round > archive upload"
      ])
    )
  await expect.poll(() => steps().filter((path) => !path.startsWith("archive round > "))).toEqual([])

  const restored = await startNode({ ...values, dataDir: join(folder.path, "restored"), restore: { from: archive } })
  onTestFinished(() => restored.close())
  await expect
    .poll(() => pathsTo(/^Restore\./))
    .toEqual(["Restore.cluster", "Restore.cluster > Restore.copyRecords", "Restore.cluster > Restore.createTopics"])
})
