/** Tests a node's OTLP export against a real OpenTelemetry collector. */
import { type ChildProcess, spawn } from "node:child_process"
import { existsSync, mkdtempDisposableSync, readFileSync, writeFileSync } from "node:fs"
import { tmpdir } from "node:os"
import { join } from "node:path"
import { Kafka, logLevel } from "kafkajs"
import { expect, it, vi } from "vitest"
import { resolveSettings } from "../../packages/cli/src/settings/Sources.ts"
import { ask } from "../support/AdminPort.ts"
import { freePort } from "../support/Ports.ts"
import { ANY_PORT, startNode } from "../support/Site.ts"

/** Starts a collector that receives OTLP on `port`, and writes the traces and the metrics to two files. */
function startCollector(folder: string, port: number): ChildProcess {
  const exporter = (name: string) => ({ path: join(folder, `${name}.json`), flush_interval: "100ms" })
  const config = {
    receivers: { otlp: { protocols: { http: { endpoint: `127.0.0.1:${port}` } } } },
    exporters: { "file/traces": exporter("traces"), "file/metrics": exporter("metrics") },
    service: {
      telemetry: { metrics: { level: "none" }, logs: { level: "error" } },
      pipelines: {
        traces: { receivers: ["otlp"], exporters: ["file/traces"] },
        metrics: { receivers: ["otlp"], exporters: ["file/metrics"] }
      }
    }
  }
  // JSON is valid YAML.
  writeFileSync(join(folder, "config.yaml"), JSON.stringify(config))
  return spawn("otelcol", ["--config", `file:${join(folder, "config.yaml")}`], {
    stdio: ["ignore", "ignore", "inherit"]
  })
}

interface Attribute {
  readonly key: string
  readonly value: { readonly stringValue?: string; readonly intValue?: string }
}

const textOf = (attributes: ReadonlyArray<Attribute>, name: string): string | undefined => {
  const value = attributes.find(({ key }) => key === name)?.value
  return value?.stringValue ?? value?.intValue
}

const linesOf = (path: string) =>
  existsSync(path)
    ? readFileSync(path, "utf8")
        .split("\n")
        .filter((line) => line.endsWith("}"))
        .map((line) => JSON.parse(line))
    : []

it.each([
  ["http/json", "none"],
  ["http/protobuf", "gzip"]
])(
  "a collector gets each request as a trace, and all metrics: %s, %s",
  { tags: ["full", "otelcol"] },
  async (protocol, compression) => {
    using folder = mkdtempDisposableSync(join(tmpdir(), "chronik-otlp-"))
    const port = await freePort()
    const collector = startCollector(folder.path, port)
    // Any response shows that the collector is listening.
    await vi.waitFor(() => fetch(`http://127.0.0.1:${port}/`), { timeout: 60_000, interval: 100 })
    const env = {
      OTEL_EXPORTER_OTLP_ENDPOINT: `http://127.0.0.1:${port}`,
      OTEL_EXPORTER_OTLP_PROTOCOL: protocol,
      OTEL_EXPORTER_OTLP_COMPRESSION: compression,
      OTEL_BSP_SCHEDULE_DELAY: "200",
      OTEL_METRIC_EXPORT_INTERVAL: "200"
    }
    const { otlp } = resolveSettings({ flags: new Map(), env, readFile: () => "" }).values
    const node = await startNode({ admin: ANY_PORT, otlp, logLevel: "warn" })
    try {
      const producer = new Kafka({ brokers: [node.bootstrap], logLevel: logLevel.NOTHING }).producer()
      await producer.connect()
      // More requests than the export of slow and recent requests would include.
      const followed = Array.from({ length: 120 }, (_, i) => `${String(i + 1).padStart(32, "0")}-${"7".repeat(16)}`)
      for (const parent of followed) {
        const messages = [{ value: "followed", headers: { traceparent: `00-${parent}-01` } }]
        await producer.send({ topic: "followed", messages })
      }
      await producer.send({ topic: "orders", messages: [{ value: "one" }, { value: "two" }] })
      await producer.disconnect()

      const spans = await vi.waitFor(
        () => {
          const found = linesOf(join(folder.path, "traces.json")).flatMap((line) => line.resourceSpans)
          const all = found.flatMap((resource) => resource.scopeSpans).flatMap((scope) => scope.spans)
          expect(all.map(({ name }) => name)).toContain("Produce orders")
          const parents = all.map(({ traceId, parentSpanId }) => `${traceId}-${parentSpanId}`)
          expect(parents).toEqual(expect.arrayContaining(followed))
          return all
        },
        { timeout: 60_000, interval: 200 }
      )
      const request = spans.find(({ name }) => name === "Produce orders")
      expect(textOf(request.attributes, "messaging.destination.name")).toBe("orders")
      const stages = spans.filter(({ parentSpanId }) => parentSpanId === request.spanId)
      const beganNanos = BigInt(request.startTimeUnixNano)
      for (const name of ["append", "write", "commit"]) {
        const stage = stages.find((one) => one.name === name)
        expect(stage.traceId).toBe(request.traceId)
        expect(BigInt(stage.startTimeUnixNano)).toBeGreaterThanOrEqual(beganNanos)
        expect(BigInt(stage.endTimeUnixNano)).toBeLessThanOrEqual(BigInt(request.endTimeUnixNano))
      }

      const metrics = await vi.waitFor(
        () => {
          const last = linesOf(join(folder.path, "metrics.json")).at(-1)
          const all: ReadonlyArray<{ name: string }> = last.resourceMetrics[0].scopeMetrics[0].metrics
          const records = all.find(({ name }) => name === "chronik_in_records_total") as unknown as {
            readonly sum: { readonly dataPoints: ReadonlyArray<{ readonly asDouble: number }> }
          }
          expect(records.sum.dataPoints[0]!.asDouble).toBe(followed.length + 2)
          return all
        },
        { timeout: 60_000, interval: 200 }
      )
      // The metric names are the same as for Prometheus. A metric without a series is left out.
      const page = (await ask(node, "/metrics")).text
      const names = [...page.matchAll(/^# TYPE (\S+) .*\n(?=\w)/gm)].map(([, name]) => name)
      expect(metrics.map(({ name }) => name).sort()).toEqual(names.sort())
    } finally {
      await node.close()
      collector.kill()
    }
  }
)
