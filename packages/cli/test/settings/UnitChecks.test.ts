import { expect, it } from "vitest"
import { resolveSettings } from "../../src/settings/Sources.ts"
import { settledWith } from "./Resolve.ts"

it.each([
  ["log.retention.ms=30", "log.retention.ms=30ms"],
  ["log.retention.ms=6M", "log.retention.ms=6min"],
  ["log.retention.bytes=10", "log.retention.bytes=10B"],
  ["offsets.retention.minutes=6M", "offsets.retention.minutes=6min"]
])("rejects %s, and accepts the advised %s", (doubtful, clear) => {
  expect(() => settledWith({}, {}, { set: doubtful })).toThrow(`To confirm the value, write ${clear}.`)
  expect(settledWith({}, {}, { set: clear }).warnings).toEqual([])
})

it("rejects a doubtful unit in a variable or a TOML file, unless a flag overrides it", () => {
  const env = { CHRONIK_BROKER_LOG_RETENTION_MS: "30" }
  const files = { "a.toml": "[broker]\nlog.retention.ms = 30" }
  expect(() => settledWith(env, {}, {})).toThrow("The variable CHRONIK_BROKER_LOG_RETENTION_MS: log.retention.ms=30 ")
  expect(() => settledWith({}, files, { config: "a.toml" })).toThrow("In a.toml: log.retention.ms=30 ")
  expect(settledWith(env, files, { config: "a.toml", set: "log.retention.ms=30d" }).warnings).toEqual([])
})

it("reads a plain number in Kafka's variables as Kafka does, but rejects M there too", () => {
  expect(settledWith({ KAFKA_LOG_RETENTION_MS: "60000" }).warnings).toEqual([expect.stringContaining("only 1 minute")])
  expect(() => settledWith({ KAFKA_LOG_RETENTION_MS: "6M" })).toThrow("means minutes")
})

it("lets a test broker have a short retention", () => {
  const flags = new Map([["set", ["log.retention.ms=30"]]])
  expect(resolveSettings({ flags, env: {}, readFile: () => "", isForTests: true }).warnings).toEqual([])
})
