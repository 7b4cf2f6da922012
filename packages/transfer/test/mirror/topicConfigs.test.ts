import { LONG_MAX } from "@chronik-effect/core/config/ConfigDefinition.ts"
import { TOPIC_CONFIGS } from "@chronik-effect/core/config/TopicConfig.ts"
import { expect, it } from "vitest"
import { configChanges, translateConfigs } from "../../src/mirror/topics/TopicConfigs.ts"

const DEFAULTS = Object.fromEntries([...TOPIC_CONFIGS].map(([name, definition]) => [name, definition.default!]))
const RULES = {
  defaults: new Map(Object.entries(DEFAULTS)),
  canTier: false,
  canValidate: false,
  canKeepUnfinished: false
}
const TIER = { "remote.storage.enable": "true", "local.retention.ms": "5" }
const [BEFORE, AFTER] = ["message.timestamp.before.max.ms", "message.timestamp.after.max.ms"]
const DIFFERENCE = "message.timestamp.difference.max.ms"

const translate = ({ own = {}, inherited = {}, current = {}, canTier = false }) =>
  translateConfigs({ own, all: { ...DEFAULTS, ...inherited, ...own } }, current, 3, { ...RULES, canTier })

it.each([
  [
    "neither copied nor produced",
    { inherited: { "max.message.bytes": "99000000" } },
    { "max.message.bytes": "16711680" }
  ],
  ["the minimum", { own: { "segment.bytes": "100" } }, { "segment.bytes": "1048576" }],
  ["kept forever", { inherited: { "delete.retention.ms": "-1" } }, { "delete.retention.ms": LONG_MAX }],
  ["the replication factor", { own: { "min.insync.replicas": "4" } }, { "min.insync.replicas": "3" }],
  ["min.insync.replicas=3 is set", { inherited: { "min.insync.replicas": "3" } }, { "min.insync.replicas": "3" }],
  [`${BEFORE}=9 is set`, { own: { [DIFFERENCE]: "9", [AFTER]: "7" } }, { [BEFORE]: "9", [AFTER]: "7" }],
  ["does not have this config", { own: { "message.format.version": "2.8" } }, {}],
  ["must be at least 1", { own: { "flush.messages": "0" } }, {}],
  ["only to the source", { own: { "leader.replication.throttled.replicas": "0:1" } }, {}],
  ["needs --schema-registry", { own: { "confluent.value.schema.validation": "true" } }, {}],
  ["needs data format 19", { own: { "retention.unfinished": "expire" } }, {}],
  ["needs --archive", { own: TIER }, {}],
  [
    "needs cleanup.policy",
    { own: { ...TIER, "cleanup.policy": "compact" }, canTier: true },
    { "cleanup.policy": "compact" }
  ],
  ["delete.on.disable is left out", { own: { ...TIER, "remote.log.delete.on.disable": "true" }, canTier: true }, TIER],
  ["Tiered storage stays on", { current: TIER, canTier: true }, TIER]
])("reports: %s", (note, input, configs) => {
  expect(translate(input)).toEqual({ configs, notes: [expect.stringContaining(note)] })
})

it("lets no job expire in a target that cannot keep the unfinished ones", () => {
  expect(translate({ own: { "retention.unfinished": "keep" } })).toMatchObject({ configs: { "retention.ms": "-1" } })
})

it("does not impose the limits that a source lacks", () => {
  const all = { "cleanup.policy": "delete", "retention.ms": "604800000" }
  expect(translateConfigs({ all, own: {} }, {}, 1, RULES)).toHaveProperty("configs", {
    [AFTER]: LONG_MAX,
    "max.message.bytes": "16711680"
  })
})

it("raises a record size limit that the copy would inherit, if the target has one", () => {
  const name = "max.decompressed.message.bytes"
  const { [name]: unlimited, ...older } = DEFAULTS
  const copy = (all: typeof older, target: typeof older) =>
    translateConfigs({ all, own: {} }, {}, 1, { ...RULES, defaults: new Map(Object.entries(target)) })
  expect(copy(older, { ...older, [name]: "100" })).toHaveProperty("configs", { [name]: unlimited })
  expect(copy({ ...older, [name]: "200" }, { ...older, [name]: "100" })).toHaveProperty("configs", { [name]: "200" })
  expect(copy(DEFAULTS, older)).toEqual({ configs: {}, notes: [] })
})

it("does not guess what may be deleted", () => {
  expect(translateConfigs({ all: {}, own: {} }, {}, 1, RULES)).toMatch("does not report its cleanup.policy")
  expect(translate({ inherited: { "cleanup.policy": "none" } })).toMatch("Invalid value none")
})

it("keeps the target's replication throttles", () => {
  expect(configChanges({ "leader.replication.throttled.replicas": "*" }, {})).toEqual([])
})

it.each([
  ["cleanup.policy", "compact,delete", "compact, delete", "compact"],
  ["min.cleanable.dirty.ratio", "1.0", "1", "0.10"],
  ["preallocate", "true", "TRUE", "FALSE"],
  ["retention.ms", "5", "+5", "50"]
])("changes %s=%s only if more than the spelling differs", (name, current, same, other) => {
  expect(configChanges({ [name]: current }, { [name]: same })).toEqual([])
  expect(configChanges({ [name]: current }, { [name]: other })).toEqual([[name, other]])
})
