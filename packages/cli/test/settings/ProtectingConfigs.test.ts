import { readFileSync } from "node:fs"
import { isKafkaName } from "@chronik-effect/server/config/BrokerSettings.ts"
import { expect, it } from "vitest"
import { misspelledProtection } from "../../src/settings/ProtectingConfigs.ts"
import { resolveSettings } from "../../src/settings/Sources.ts"
import { settledWith } from "./Resolve.ts"

const withFile = (text: string) => settledWith({}, { "a.properties": text }, { config: "a.properties" })

it.each([
  ["log.retention.hours=168\nlog.retention.hour=8760", "log.retention.hours"],
  ["autorizer.class.name=standard", "authorizer.class.name"],
  ["retention.ms=-1", "log.retention.ms"]
])("rejects the property %j", (text, meant) => {
  expect(() => withFile(text)).toThrow(`is not a broker config. Did you mean ${meant}?`)
})

it("rejects a misspelled variable of Kafka's images, and accepts those of vendors and applications", () => {
  expect(() => settledWith({ KAFKA_LOG_RETENTION_HOUR: "8760" })).toThrow("Did you mean log.retention.hours?")
  const { warnings } = settledWith({ KAFKA_CONFLUENT_TIER_ENABLE: "true", KAFKA_RETENTION_MS: "1" })
  expect(warnings).toEqual([expect.stringContaining("have no effect")])
})

it("takes none of Kafka's own keys for a misspelling", () => {
  const keys = readFileSync(new URL("../../../../test/security/kafkaBrokerKeys.txt", import.meta.url), "utf8")
  expect(keys.split("\n").filter((key) => !isKafkaName(key) && misspelledProtection(key))).toEqual([])
})

it.each([
  ["CHRONIK_AUTHORIZER_CLASS_NAME", "CHRONIK_BROKER_AUTHORIZER_CLASS_NAME"],
  ["CHRONIK_LOG_RETENTION_MS", "CHRONIK_BROKER_LOG_RETENTION_MS"],
  ["CHRONIK_ARCHIVE_READ_ONLY", "CHRONIK_BROKER_ARCHIVE_READ_ONLY"],
  ["CHRONIK_LOG_DIRS", "CHRONIK_DATA_DIR"]
])("rejects %s for %s", (name, meant) => {
  expect(() => settledWith({ [name]: "a" }, {}, {})).toThrow(`The variable ${name} is unknown. Did you mean ${meant}?`)
})

it.each([
  ["KAFKA_AUTHORIZER_CLASS_NAME", "standard"],
  ["KAFKA_CFG_LOG_RETENTION_HOURS", "8760"],
  ["KAFKA_LOG_DIRS", "/data"],
  ["KAFKA_LISTENERS", "SASL_SSL://:9092"]
])("rejects %s unless --kafka-env is on or off", (name, value) => {
  expect(() => settledWith({ [name]: value }, {}, {})).toThrow(`${name}. Add --kafka-env to apply them, or set`)
  expect(settledWith({ [name]: value, CHRONIK_KAFKA_ENV: "false" }, {}, {}).warnings).toEqual([])
})

it("only warns if another source gives the config, or if the broker is for tests", () => {
  const env = { KAFKA_LOG_RETENTION_HOURS: "8760", KAFKA_LOG_DIRS: "/a", CHRONIK_LOG_RETENTION_MS: "1d" }
  expect(settledWith(env, {}, { set: "log.retention.ms=7d", "data-dir": "/b" }).warnings).toHaveLength(2)
  expect(resolveSettings({ flags: new Map(), env, readFile: () => "", isForTests: true }).warnings).toHaveLength(2)
})
