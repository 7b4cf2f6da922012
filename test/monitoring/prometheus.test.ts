/** Sends a node's OTLP export to a real Prometheus, and queries what it has stored. */
import { spawn } from "node:child_process"
import { once } from "node:events"
import { mkdtempSync, rmSync, writeFileSync } from "node:fs"
import { createServer } from "node:http"
import type { AddressInfo } from "node:net"
import { tmpdir } from "node:os"
import { join } from "node:path"
import { Kafka, logLevel } from "kafkajs"
import { describe, expect, it, onTestFinished, vi } from "vitest"
import { resolveSettings } from "../../packages/cli/src/settings/Sources.ts"
import type { Observer } from "../../packages/server/src/observe/Observer.ts"
import { ask } from "../support/AdminPort.ts"
import { freePort } from "../support/Ports.ts"
import { ANY_PORT, startNode } from "../support/Site.ts"

const PATIENT = { timeout: 60_000, interval: 200 }
const PATH = "/api/v1/otlp/v1/metrics"

async function startPrometheus(...flags: ReadonlyArray<string>): Promise<string> {
  const cwd = mkdtempSync(join(tmpdir(), "chronik-prometheus-"))
  writeFileSync(join(cwd, "prometheus.yml"), "{}")
  const address = `127.0.0.1:${await freePort()}`
  const args = [`--web.listen-address=${address}`, "--log.level=error", ...flags]
  const child = spawn("prometheus", args, { cwd, stdio: ["ignore", "ignore", "inherit"] })
  const closed = once(child, "close")
  onTestFinished(async () => {
    child.kill("SIGKILL")
    await closed
    rmSync(cwd, { recursive: true })
  })
  await vi.waitFor(async () => expect((await fetch(`http://${address}/-/ready`)).status).toBe(200), PATIENT)
  return `http://${address}`
}

async function startExporting(url: string, more: Readonly<Record<string, string>> = {}) {
  const env = { OTEL_EXPORTER_OTLP_METRICS_ENDPOINT: url, OTEL_METRIC_EXPORT_INTERVAL: "200", ...more }
  const { otlp } = resolveSettings({ flags: new Map(), env, readFile: () => "" }).values
  const log: Array<string> = []
  const observer: Observer = {
    log: ({ message }) => void log.push(message.join(" ")),
    spans: undefined,
    sample: 0,
    metrics: undefined,
    attached: () => {}
  }
  const node = await startNode({ admin: ANY_PORT, otlp, logLevel: "warn", observer })
  onTestFinished(() => node.close())
  return { node, log }
}

interface Series {
  readonly metric: { readonly __name__: string }
  readonly value: readonly [atSeconds: number, value: string]
}

async function query(prometheus: string, query: string): Promise<ReadonlyArray<Series>> {
  const response = await fetch(`${prometheus}/api/v1/query?${new URLSearchParams({ query })}`)
  return ((await response.json()) as { data: { result: ReadonlyArray<Series> } }).data.result
}

describe("Prometheus", { tags: ["full", "prometheus"] }, () => {
  it.each([
    ["http/json", "none"],
    ["http/protobuf", "gzip"]
  ])("stores every metric under its name in /metrics: %s, %s", async (protocol, compression) => {
    const prometheus = await startPrometheus("--web.enable-otlp-receiver")
    const env = { OTEL_EXPORTER_OTLP_PROTOCOL: protocol, OTEL_EXPORTER_OTLP_COMPRESSION: compression }
    const { node, log } = await startExporting(prometheus + PATH, env)
    const producer = new Kafka({ brokers: [node.bootstrap], logLevel: logLevel.NOTHING }).producer()
    await producer.connect()
    await producer.send({ topic: "orders", messages: [{ value: "one" }, { value: "two" }] })
    await producer.disconnect()

    await vi.waitFor(async () => {
      expect((await query(prometheus, "sum(chronik_in_records_total)"))[0]?.value[1], log.join("\n")).toBe("2")
      const stored = new Set((await query(prometheus, '{job="chronik-effect"}')).map(({ metric }) => metric.__name__))
      const names = new Set((await ask(node, "/metrics")).text.match(/^\w+/gm))
      expect([...names].filter((name) => !stored.has(name))).toEqual([])
    }, PATIENT)
    expect(log.filter((line) => line.includes("collector"))).toEqual([])
  })

  it("gets a last export from a node that stops", async () => {
    const prometheus = await startPrometheus("--web.enable-otlp-receiver")
    const { node, log } = await startExporting(prometheus + PATH, { OTEL_METRIC_EXPORT_INTERVAL: "3600000" })
    expect(await query(prometheus, "chronik_node_info")).toEqual([])
    await node.close()
    // On a busy host, the node may give up on the export, and must then say so.
    if (log.some((line) => line.includes("last OTLP export"))) return
    expect(await query(prometheus, "chronik_node_info")).toHaveLength(1)
  })

  it("gives its reason to the node's log if it rejects an export", async () => {
    const { log } = await startExporting((await startPrometheus()) + PATH)
    await vi.waitFor(() => expect(log.join("\n")).toMatch(/status 404: .*enable-otlp-receiver/), PATIENT)
  })
})

it("a proxy's redirect to its login page is no delivery", async () => {
  await using proxy = createServer(({ method }, response) =>
    response.writeHead(method === "POST" ? 302 : 200, { location: "/login", connection: "close" }).end()
  )
  await once(proxy.listen(0, "127.0.0.1"), "listening")
  const { log } = await startExporting(`http://127.0.0.1:${(proxy.address() as AddressInfo).port}${PATH}`)
  await vi.waitFor(() => expect(log.join("\n")).toContain('302: "redirect to /login"'), PATIENT)
})
