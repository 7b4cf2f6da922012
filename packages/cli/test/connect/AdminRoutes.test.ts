import type { NodeClients } from "@chronik-effect/admin/NodeClient.ts"
import { expect, it, onTestFinished, vi } from "vitest"
import type { Parsed } from "../../src/args/Command.ts"
import { type Protection, routesOf } from "../../src/connect/AdminRoutes.ts"
import { findAdminPort } from "../../src/connect/FindAdmin.ts"

const routes = (kafkaHost: string, host: string | undefined, protection: Partial<Protection> = {}) => {
  const found = routesOf(
    { node: 1, kafkaHost, admin: host === undefined ? undefined : { host, port: 9 } },
    { usesTls: false, secret: "none", namedHosts: ["named"], isLocal: (one) => /^(127|here)/.test(one), ...protection }
  )
  return "urls" in found ? found.urls.join(" ") : found.obstacle
}

it("tries the host of the client's listener first, and loopback only for a node on this machine", () => {
  expect(routes("outer", "inner")).toBe("http://outer:9 http://inner:9")
  expect(routes("here", "here")).toBe("http://127.0.0.1:9 http://here:9")
  expect(routes("here", "127.0.0.1")).toBe("http://127.0.0.1:9")
  expect(routes("fd00::1", "fd00::1")).toBe("http://[fd00::1]:9")
  expect(routes("far", "127.0.0.1")).toContain("listens only on 127.0.0.1:9 of far")
  expect(routes("far", undefined)).toContain("disabled")
})

it.each(["none", "key", "password", "exposed"] as const)("never leaves TLS with the secret %s", (secret) => {
  expect(routes("outer", "inner", { usesTls: true, secret })).toBe("https://outer:9 https://inner:9")
  expect(routes("here", "127.0.0.1", { usesTls: true, secret })).toBe("https://here:9 https://127.0.0.1:9")
})

it("without TLS, keeps a password on this machine, and a key with the hosts that the user named", () => {
  expect(routes("named", "named", { secret: "password" })).toMatch(/password would go to named:9 .* with --admin/)
  expect(routes("here", "far", { secret: "password" })).toBe("http://127.0.0.1:9 http://here:9")
  expect(routes("named", "inner", { secret: "key" })).toBe("http://named:9")
  expect(routes("other", "other", { secret: "key" })).toContain("admin key would go to other:9 in clear text")
  expect(routes("other", "other", { secret: "exposed" })).toBe("http://other:9")
})

it("sends the key in clear text to a host of -b, but not to one of a variable", async () => {
  const host = "192.0.2.1"
  vi.stubEnv("CHRONIK_BOOTSTRAP_SERVER", host)
  onTestFinished(() => void vi.unstubAllEnvs())
  const cluster = { clusterId: "c", ports: [{ node: 1, kafkaHost: host, admin: { host, port: 9 } }] }
  // Finding a route only calls `identify`, so the rest is left out. This one opens no connection.
  const clients = { identify: async () => 1 } as unknown as NodeClients
  const find = (flags: Parsed["flags"]) =>
    findAdminPort({ flags } as Parsed, cluster, clients, { usesTls: false, secret: "key" })
  expect(await find(new Map([["bootstrap-server", [host]]]))).toBe(`http://${host}:9`)
  await expect(find(new Map())).rejects.toThrow("admin key would go to 192.0.2.1:9 in clear text")
})
