/** Which clients can reach a port that relies on its address. */
import { isOpen } from "@chronik-effect/core/config/ListenerConfig.ts"
import { expect, it } from "vitest"
import { isLoopback } from "../../../src/network/AdminPort.ts"
import { isForeignHost } from "../../../src/network/HostCheck.ts"

it.each([
  ["127.0.0.1", true],
  ["127.100.20.3", true],
  ["localhost", true],
  ["::1", true],
  ["0.0.0.0", false],
  ["127.0.0.1.example.com", false],
  ["fe80::1", false]
])("%s is a loopback address: %s", (host, expected) => {
  expect([isLoopback(host), !isOpen({ host, protocol: "PLAINTEXT" }, "required")]).toEqual([expected, expected])
})

it.each([
  ["SSL", "requested", true],
  ["SSL", "required", false],
  ["SASL_SSL", "none", false]
])("a listener with %s and the client certificates %s is open: %s", (protocol, certificates, expected) => {
  expect(isOpen({ host: "0.0.0.0", protocol }, certificates)).toBe(expected)
})

const OWN = ["other", "Own.example.com."]

it.each(["[::1]:80", "10.0.0.1:8081", "broker", "host.docker.INTERNAL.", "own.example.com:8081"])(
  "%s cannot be a web page's own name",
  (header) => expect(isForeignHost(header, OWN)).toBe(false)
)

it.each(["example.com", "10.0.0.1.example.com", "a.internal.example.com", "x.own.example.com:80"])(
  "%s can be a web page's own name",
  (header) => expect(isForeignHost(header, OWN)).toBe(true)
)
