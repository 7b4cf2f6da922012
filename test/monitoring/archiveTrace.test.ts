/** The traces of an archive round and of a restore, as an OpenTelemetry collector receives them. */
import { once } from "node:events"
import { createServer } from "node:http"
import { join } from "node:path"
import { json } from "node:stream/consumers"
import { connectAdmin } from "@chronik-effect/admin/promises.ts"
import type { OtlpSpan } from "@chronik-effect/server/admin/otlp/OtlpTraces.ts"
import { afterAll, expect, it } from "vitest"
import { freePort } from "../support/Ports.ts"
import { Site } from "../support/Site.ts"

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
afterAll(() => collector.close().closeAllConnections())

const traces = {
  url: `http://127.0.0.1:${port}/`,
  headers: {},
  protocol: "http/json",
  gzip: false,
  timeoutMs: 60_000,
  periodMs: 100
} as const
const otlp = { traces, metrics: undefined, resource: {} }

const pathOf = ({ name, traceId, parentSpanId }: OtlpSpan): string => {
  const parent = spans.find((span) => span.spanId === parentSpanId && span.traceId === traceId)
  return parent === undefined ? name : `${pathOf(parent)} > ${name}`
}
const pathsTo = (names: RegExp) => [...new Set(spans.filter(({ name }) => names.test(name)).map(pathOf))].sort()

it("shows the steps of an archive round on all nodes, and the steps of a restore", async () => {
  await using site = new Site()
  const archive = join(site.folder, "archive")
  await site.startCluster(3, () => ({ archive, otlp }))
  const admin = connectAdmin({ address: `127.0.0.1:${site.node().report.admin!.port}` })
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

  await using restored = new Site()
  await restored.start({ otlp, isArchiveOff: true, restore: { from: archive } })
  await expect
    .poll(() => pathsTo(/^Restore\./))
    .toEqual(["Restore.cluster", "Restore.cluster > Restore.copyRecords", "Restore.cluster > Restore.createTopics"])
})
