import { AdminRpcs } from "@chronik-effect/core/admin/AdminRpcs.ts"
import { Effect, Layer } from "effect"
import { FetchHttpClient } from "effect/http"
import { RpcClient, RpcSerialization } from "effect/rpc"
import { afterAll, beforeAll, describe, expect, it } from "vitest"
import { ask, call } from "../../../../test/support/AdminPort.ts"
import { ANY_PORT, startNode } from "../../../../test/support/Site.ts"
import type { RunningNode } from "../../src/config/StartReport.ts"
import { VERSION } from "../../src/config/Version.ts"

const KEY = "s3cret"

describe("the admin port", () => {
  let node: RunningNode
  beforeAll(async () => {
    node = await startNode({ admin: ANY_PORT })
  })
  afterAll(() => node.close())

  it("reports that the node is live and ready", async () => {
    expect(await ask(node, "/health")).toMatchObject({ status: 200, json: { status: "up" } })
    expect(await ask(node, "/ready")).toMatchObject({ status: 200, json: { status: "ready" } })
  })

  it("serves a call as plain JSON, by GET and by POST", async () => {
    const status = { node: 1, clusterId: node.report.clusterId, nodes: [{ node: 1, kafka: node.bootstrap }] }
    expect(await ask(node, "/api/Status")).toMatchObject({ status: 200, json: status })
    expect(await call(node, "Status", {})).toMatchObject({ status: 200, json: status })
    expect((await ask(node, "/api")).json).toContainEqual({ call: "Status", path: "/api/Status", stream: false })
  })

  it("has a page for Prometheus", async () => {
    const page = await ask(node, "/metrics")
    expect(page).toMatchObject({ status: 200, headers: { "content-type": "text/plain; version=0.0.4; charset=utf-8" } })
    expect(page.text).toContain(`\nchronik_node_info{node="1",cluster="${node.report.clusterId}"} 1\n`)
    expect(page.text).toContain(`\nchronik_build_info{version="${VERSION}"} 1\n`)
  })

  it("serves the typed client of effect/rpc", async () => {
    const url = `http://127.0.0.1:${node.report.admin!.port}/rpc`
    const protocol = RpcClient.layerProtocolHttp({ url }).pipe(
      Layer.provide([FetchHttpClient.layer, RpcSerialization.layerNdjson])
    )
    const status = await Effect.runPromise(
      RpcClient.make(AdminRpcs).pipe(
        Effect.flatMap((client) => client.Status()),
        Effect.scoped,
        Effect.provide(protocol)
      )
    )
    expect(status).toMatchObject({ node: 1, durability: "ephemeral", version: node.report.version })
  })

  it.each([
    ["/nothing", {}, 404, "Unknown path /nothing."],
    ["/HEALTH", {}, 404, "Unknown path /HEALTH."],
    ["/%zz", {}, 404, "Unknown path /%zz."],
    [`/api/${"x".repeat(200)}`, {}, 404, "Unknown call"],
    ["/api/Nothing", {}, 404, 'Unknown call "Nothing"'],
    ["/api/Status", { method: "DELETE" }, 405, "GET or POST"],
    ["/api/Status", { method: "POST", body: "{}" }, 415, "content-type"],
    [
      "/api/Status",
      { method: "POST", headers: { "content-type": "application/json" }, body: "[".repeat(1_001) },
      400,
      "levels of nesting"
    ],
    ["/rpc", { method: "POST", body: "{}\n".repeat(200_001) }, 400, "more than 200000 JSON values"],
    ["/rpc", {}, 405, "POST"],
    ["/rpc", { method: "POST", body: "nonsense" }, 400, "one JSON message per line"],
    ["/rpc", { method: "POST", body: "x".repeat(1024 * 1024 + 1) }, 413, "the limit is 1048576"]
  ])("rejects %s with a message (%#)", async (path, asked, status, message) => {
    const response = await ask(node, path, asked)
    expect(response).toMatchObject({ status, json: { message: expect.stringContaining(message) } })
  })

  it.each([
    [{ origin: "http://evil.example" }, "http://evil.example"],
    [{ origin: "null" }, "null"],
    [{ "sec-fetch-site": "cross-site" }, "another site"],
    [{ "sec-fetch-site": "same-site" }, "another site"],
    [{ host: "evil.example" }, "evil.example"]
  ])("rejects a cross-origin request with %j", async (headers, named) => {
    for (const path of ["/api/Status", "/rpc", "/health"]) {
      const response = await ask(node, path, { headers })
      expect(response).toMatchObject({ status: 403, json: { message: expect.stringContaining(named) } })
    }
  })

  it("allows cross-site navigation to the console, and no other cross-site request", async () => {
    const link = { "sec-fetch-site": "cross-site", "sec-fetch-mode": "navigate", "sec-fetch-dest": "document" }
    const page = await ask(node, "/", { headers: link })
    expect(page).toMatchObject({ status: 200, headers: { "content-type": "text/html; charset=utf-8" } })
    expect(page.headers["content-security-policy"]).toMatch(/^default-src 'none';.* frame-ancestors 'none'$/)
    for (const [, path] of page.text.matchAll(/(?:src|href)="([^"]+)"/g)) {
      expect(path).not.toContain("//")
      expect((await ask(node, `/${path}`)).status).toBe(200)
    }
    expect((await ask(node, "/console/nothing")).status).toBe(404)
    for (const headers of [
      { ...link, "sec-fetch-dest": "iframe" },
      { ...link, "sec-fetch-mode": "no-cors" },
      { ...link, host: "evil.example" }
    ]) {
      expect(await ask(node, "/", { headers })).toMatchObject({
        status: 403,
        text: expect.stringContaining("host" in headers ? "Host header" : "Cross-origin")
      })
    }
    expect(await ask(node, "/api/Status", { headers: link })).toMatchObject({
      status: 403,
      text: expect.stringContaining("Cross-origin")
    })
  })

  it("serves the console's script and unbuffered streams to a proxy", async () => {
    expect((await ask(node, "/console/console.js", { headers: { origin: "http://proxy.example" } })).status).toBe(200)
    expect((await ask(node, "/api/Events?follow=false")).headers["x-accel-buffering"]).toBe("no")
  })

  it("serves a same-origin request", async () => {
    const host = `localhost:${node.report.admin!.port}`
    const headers = { host, origin: `http://${host}`, "sec-fetch-site": "same-origin" }
    expect((await ask(node, "/api/Status", { headers })).status).toBe(200)
  })
})

describe("an admin port with a key", () => {
  let node: RunningNode
  beforeAll(async () => {
    node = await startNode({ admin: { ...ANY_PORT, key: new TextEncoder().encode(KEY) } })
  })
  afterAll(() => node.close())

  it.each([undefined, "Bearer wrong", `Basic ${KEY}`, "Bearer ", `Bearer ${KEY}x`])("rejects %j", async (given) => {
    const headers = given === undefined ? {} : { authorization: given }
    for (const path of ["/api/Status", "/rpc", "/api", "/metrics", "/nothing", "/%61pi/Status", "/health/../api"]) {
      const response = await ask(node, path, { headers })
      expect(response).toMatchObject({ status: 401, json: { message: expect.stringContaining("admin key") } })
    }
  })

  it("accepts the key under any host name, and probes need none", async () => {
    const headers = { authorization: `Bearer ${KEY}`, host: "broker.example:9094" }
    expect((await ask(node, "/api/Status", { headers })).status).toBe(200)
    expect((await ask(node, "/ready")).status).toBe(200)
  })

  it("serves the console's page without a key, and the page then asks for it", async () => {
    expect((await ask(node, "/")).status).toBe(200)
    expect((await ask(node, "/console/console.js")).status).toBe(200)
  })
})

describe("a port in use", () => {
  it("prevents startup only if it was configured explicitly", async () => {
    await using first = await startNode({ admin: ANY_PORT })
    const { port } = first.report.admin!
    await expect(startNode({ admin: { ...ANY_PORT, port } })).rejects.toThrow(String(port))
    await using second = await startNode({ admin: { ...ANY_PORT, port, exactly: false } })
    expect(second.report.admin!.port).not.toBe(port)
    expect((await ask(second, "/ready")).status).toBe(200)
  })

  it("does not matter if the node has no admin port", async () => {
    await using off = await startNode({ admin: "off" })
    expect(off.report.admin).toBeUndefined()
  })
})
