import { expect, it } from "vitest"
import { type Protection, routesOf } from "../../src/connect/AdminRoutes.ts"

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
