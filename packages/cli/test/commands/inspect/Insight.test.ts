/** The commands that inspect a node, run as a user types them. */

import { connectAdmin } from "@chronik-effect/admin/promises.ts"
import { ZERO_UUID } from "@chronik-effect/core/base/Uuid.ts"
import { FetchApi } from "@chronik-effect/core/protocol/messages/01_Fetch.ts"
import { MetadataApi } from "@chronik-effect/core/protocol/messages/03_Metadata.ts"
import { FindCoordinatorApi } from "@chronik-effect/core/protocol/messages/10_FindCoordinator.ts"
import { HeartbeatApi } from "@chronik-effect/core/protocol/messages/12_Heartbeat.ts"
import { WorkBudget } from "@chronik-effect/core/quota/WorkBudget.ts"
import { buildBatch } from "@chronik-effect/core/record/BatchBuilder.ts"
import { type EmbeddedBroker, startEmbedded } from "@chronik-effect/embedded/index.ts"
import { FetchContext } from "@chronik-effect/server/handlers/fetch/FetchContext.ts"
import { afterAll, beforeAll, describe, expect, it, vi } from "vitest"
import { commandLine } from "../../../../../test/support/CommandLine.ts"
import { Peer } from "../../../../../test/support/raw/Peer.ts"
import { batchOf, fetchRequest, produce } from "../../../../../test/support/raw/Requests.ts"

let broker: EmbeddedBroker
let at: ReadonlyArray<string>
beforeAll(async () => {
  broker = await startEmbedded({ adminPort: 0 })
  at = ["--admin", broker.admin!]
  await commandLine("topic", "create", "orders", "-b", broker.bootstrap)
})
afterAll(() => broker.close())

describe("trace", () => {
  it("shows the last produce request as a waterfall, and as JSON", async () => {
    await connectAdmin({ address: broker.admin }).produce({ topic: "orders", records: [{ value: "hello" }] })
    const { stdout, code } = await commandLine("trace", "--last", "--api", "produce", ...at)
    expect(code).toBe(0)
    expect(stdout).toMatch(/^Produce orders-0 +[\d.]+ ms up to offset 0/)
    expect(stdout).toMatch(/append .* [\d.]+ ms {2}\|[█ ]{36}\|/)
    const { stdout: json } = await commandLine("trace", "--slowest", "2", "--since", "5m", "--json", ...at)
    const traces = json
      .trim()
      .split("\n")
      .map((line) => JSON.parse(line))
    expect(traces).toHaveLength(2)
    expect(traces[0].durationMs).toBeGreaterThan(0)
  })

  it("shows a rejected produce request with its own duration, and not that of the last commit", async () => {
    using peer = await Peer.connect(broker.port)
    await produce(peer, { name: "missing", topicId: ZERO_UUID }, batchOf(["x"]))
    const { stdout } = await commandLine("trace", "--failed", "1", "--api", "Produce", "--json", ...at)
    expect(JSON.parse(stdout)).toMatchObject({ durationMs: expect.toSatisfy((ms) => ms > 0) })
  })

  it("lists the requests in flight, with a response that waits behind a long poll first", async () => {
    expect((await commandLine("trace", "--in-flight", ...at)).stdout).toBe("No requests are waiting.\n")
    using peer = await Peer.connect(broker.port)
    const topic = { name: "orders", topicId: ZERO_UUID }
    peer.sendRequest(FetchApi, 12, fetchRequest([topic], { maxWaitMs: 600_000, minBytes: 1 << 20 }))
    peer.sendRequest(FetchApi, 12, fetchRequest([topic]))
    await expect
      .poll(async () => (await commandLine("trace", "--in-flight", "--topic", "orders", ...at)).stdout)
      .toMatch(/Fetch orders-0 .* order .*correlation id 1\n.*Fetch orders-0 .* wait \(intended\) .*\n$/)
  })

  it("names the topic of an empty fetch of several partitions, with and without a session", async () => {
    await using own = await startEmbedded({ adminPort: 0 })
    const admin = connectAdmin({ address: own.admin })
    await admin.createTopic({ topic: "idle", partitions: 2 })
    using peer = await Peer.connect(own.port)
    const topics = [{ topic: "idle", partitions: [{ partition: 0 }, { partition: 1 }] }]
    await peer.call(FetchApi, 12, { topics })
    const { sessionId } = await peer.call(FetchApi, 12, { topics, sessionEpoch: 0 })
    await peer.call(FetchApi, 12, { sessionId, sessionEpoch: 1 })
    const traces = await admin.traces({ order: "last", api: "Fetch" })
    expect(traces.map(({ topic }) => topic)).toEqual(["idle", "idle", "idle"])
  })

  it("does not report the broker's pause of a fetch as the client's long poll", async () => {
    using peer = await Peer.connect(broker.port)
    const topic = { name: "orders", topicId: ZERO_UUID }
    // A real pause depends on the speed of the host.
    using _width = vi.spyOn(FetchContext.prototype, "isWide", "get").mockReturnValue(true)
    using _cost = vi.spyOn(FetchContext.prototype, "avoidableMs").mockReturnValue(1)
    using _pause = vi.spyOn(WorkBudget.prototype, "charge").mockReturnValue(5)
    await peer.call(FetchApi, 12, fetchRequest([topic], { maxWaitMs: 5 }))
    const { stdout } = await commandLine("trace", "--last", "--api", "Fetch", ...at)
    expect(stdout).toMatch(/gather +delayed fetches/)
    expect(stdout).not.toContain("long poll")
  })

  it("filters by client on the node, before the limit", async () => {
    const admin = connectAdmin({ address: broker.admin })
    using peer = await Peer.connect(broker.port)
    const topic = { name: "orders", topicId: ZERO_UUID }
    for (const clientId of ["quiet", ...Array<string>(210).fill("noisy")]) {
      peer.clientId = clientId
      await peer.call(FetchApi, 12, fetchRequest([topic]))
    }
    for (const order of ["--last", "--slowest"]) {
      const { stdout } = await commandLine("trace", order, "--client", "quiet", "--json", ...at)
      expect(JSON.parse(stdout).clientId).toBe("quiet")
    }
    expect((await commandLine("trace", "--client", "nois*", ...at)).stderr).toMatch(/exact client ID.*"noisy"/)
    for (peer.clientId of ["noisy", "quiet"])
      peer.sendRequest(FetchApi, 12, fetchRequest([topic], { maxWaitMs: 600_000, minBytes: 1 << 20 }))
    await expect
      .poll(() => admin.inFlight({ clientId: "quiet", limit: 1 }))
      .toMatchObject({ requests: [{ clientId: "quiet" }], omitted: 0 })
    const { stdout } = await commandLine("trace", "--in-flight", "--client", "noisy", "--json", ...at)
    expect(JSON.parse(stdout).requests).toMatchObject([{ clientId: "noisy" }])
  })

  it("counts no lookup as a failure, but finds a misspelled topic by its client", async () => {
    await using own = await startEmbedded({ adminPort: 0 })
    using peer = await Peer.connect(own.port)
    peer.clientId = "billing"
    await peer.call(FindCoordinatorApi, 3, { key: "none", keyType: 0 })
    await peer.call(HeartbeatApi, 4, { groupId: "none", memberId: "none" })
    await peer.call(MetadataApi, 12, { topics: [{ name: "ordres" }], allowAutoTopicCreation: false })
    const failed = async (...flags: ReadonlyArray<string>) =>
      (await commandLine("trace", "--failed", ...flags, "--api", "Metadata", "--admin", own.admin!)).stdout
    expect(await failed()).toBe("No requests match.\n")
    expect(await failed("--client", "billing")).toMatch(/^Metadata ordres .*\n.*UNKNOWN_TOPIC_OR_PARTITION \(an answer/)
    // A real failure is not hidden by the answer before it.
    await peer.call(MetadataApi, 12, { topics: [{ name: "ordres" }, { name: "a b" }], allowAutoTopicCreation: false })
    const { metrics } = await connectAdmin({ address: own.admin }).metrics({ search: "request_errors" })
    expect(metrics[0]!.samples).toMatchObject([{ labels: { error: "INVALID_TOPIC_EXCEPTION" }, value: 1 }])
  })

  it("shows how old a batch was on arrival", async () => {
    using peer = await Peer.connect(broker.port)
    const batch = buildBatch([{ timestamp: Date.now() - 3 * 3_600_000, value: new Uint8Array(1) }], {})
    await produce(peer, { name: "orders", topicId: ZERO_UUID }, batch)
    const { stdout } = await commandLine("trace", "--last", "--api", "Produce", ...at)
    expect(stdout).toContain("The oldest record was 3h0m old on arrival, by the client's clock")
  })

  it("says on stderr what it can no longer see", async () => {
    await using own = await startEmbedded({ adminPort: 0 })
    using peer = await Peer.connect(own.port)
    const search = (...flags: ReadonlyArray<string>) =>
      commandLine("trace", "--topic", "orders", "--json", ...flags, "--admin", own.admin!)
    expect(await search()).toMatchObject({ stdout: "", stderr: "" })
    await Promise.all(Array.from({ length: 2_100 }, () => peer.call(FetchApi, 12, {})))
    const gap = /Node 1 no longer keeps all requests of up to .*s from before [\d:]{8} UTC/
    expect(await search("--one-node")).toMatchObject({ stdout: "", stderr: expect.stringMatching(gap) })
    expect((await search("--slower-than", "1h")).stderr).toBe("")
  })

  it.each([
    [["--in-flight", "--last"], 2, "Use only one of"],
    [["--in-flight", "--since", "1m"], 2, "--since cannot be used with --in-flight"],
    [["--in-flight", "5000"], 1, "between 0 and 1000"],
    [["--node-timeout", "1s"], 2, "--node-timeout cannot be used without --in-flight"],
    [["--api", "Teleport"], 1, 'Unknown API "Teleport"'],
    [["--last", "--slowest"], 2, "Use only one of"],
    [["--since", "soon"], 2, "--since"],
    [["--admin-key-file", "/nowhere"], 2, "Cannot read the admin key"]
  ])("rejects %j", async (flags, exit, message) => {
    const { code, stderr } = await commandLine("trace", ...flags, ...at)
    expect({ code, stderr }).toEqual({ code: exit, stderr: expect.stringContaining(message) })
  })

  it("reports an unreachable admin port", async () => {
    const { code, stderr } = await commandLine("trace", "--admin", "127.0.0.1:1")
    expect({ code, stderr }).toEqual({ code: 1, stderr: expect.stringContaining("pass it with --admin") })
  })
})

it("top, fibers, metrics and events print a node's state", async () => {
  const { stdout: load } = await commandLine("top", "-n", "1", "--interval", "10ms", "--json", ...at)
  expect(JSON.parse(load)).toMatchObject({ partitionsLed: 1, offline: 0 })
  expect((await commandLine("top", "-n", "1", "--interval", "10ms", ...at)).stdout).toContain("event loop delay p99")
  expect((await commandLine("fibers", "--search", "batch", ...at)).stdout).toMatch(/batch proposer +idle/)
  expect((await commandLine("metrics", "--search", "chronik_fibers", ...at)).stdout).toContain("chronik_fibers{part=")
  expect((await commandLine("events", "--no-follow", ...at)).stdout).toMatch(/node-started +Node 1/)
})

it("the admin API takes the same units in configs as the commands", async () => {
  const [admin, topic] = [connectAdmin({ address: broker.admin }), { kind: "topic", name: "orders" } as const]
  await admin.alterConfigs({ ...topic, set: { "retention.ms": "2d" } })
  expect((await admin.configs(topic)).find(({ name }) => name === "retention.ms")?.value).toBe("172800000")
})

it("cluster status shows the disk use, and no file system for a node in memory", async () => {
  const { stdout } = await commandLine("cluster", "status", "-b", broker.bootstrap)
  expect(stdout).toMatch(/REPLICAS +DISK-USED +FREE +TOTAL +VERSION\n.* [\d.]+[KM]iB +- +- +\S+ \(format \d+\)\n/)
})
