import { Result } from "effect"
import { expect, it } from "vitest"
import { defaultBrokerConfig, makeBrokerConfig } from "../../src/config/BrokerConfig.ts"
import { groupConfigsProblem } from "../../src/config/GroupConfig.ts"
import { parseOffsetReset } from "../../src/config/OffsetReset.ts"
import { verdictOf } from "../../src/config/SettingRule.ts"
import { shareGroupSettings } from "../../src/config/ShareGroupSettings.ts"

const broker = defaultBrokerConfig()
const brokerWith = (values: Record<string, string>) => makeBrokerConfig("standalone", Object.entries(values))

it("a group's values override the broker's, within the broker's current limits", () => {
  const own = new Map([
    ["share.delivery.count.limit", "9"],
    ["share.isolation.level", " read_committed"],
    ["share.renew.acknowledge.enable", "FALSE"],
    ["share.auto.offset.reset", "by_duration:P1DT2H3M4.5S"],
    ["errors.deadletterqueue.topic.name", "dlq.jobs"]
  ])
  expect(groupConfigsProblem(own, broker)).toBeUndefined()
  const defaults = shareGroupSettings(undefined, broker)
  expect(defaults).toMatchObject({ lockDurationMs: 30_000, offsetReset: "latest", deadLetterTopic: undefined })
  expect(shareGroupSettings(own, broker)).toEqual({
    ...defaults,
    deliveryCountMax: 9,
    readsCommitted: true,
    allowsRenewal: false,
    offsetReset: 93_784_500,
    deadLetterTopic: "dlq.jobs"
  })
  const strict = Result.getOrThrow(brokerWith({ "group.share.max.delivery.count.limit": "6" }))
  expect(shareGroupSettings(own, strict).deliveryCountMax).toBe(6)
})

it.each([
  ["share.record.lock.duration.ms", "14999", "group.share.min.record.lock.duration.ms"],
  ["share.partition.max.record.locks", "4001", "group.share.max.partition.max.record.locks"],
  ["share.auto.offset.reset", "none", "Use earliest, latest"],
  ["errors.deadletterqueue.topic.name", "jobs", 'must start with "dlq."'],
  ["errors.deadletterqueue.topic.name", "dlq.a b", "valid topic name"],
  ["errors.deadletterqueue.topic.name", "__consumer_offsets", "does not start with __"]
])("rejects %s=%s", (name, value, message) => {
  expect(groupConfigsProblem(new Map([[name, value]]), broker)).toContain(message)
})

it.each(["", "P", "PT", "P1DT", "-PT1H", "P1M", "P999999999999D"])("rejects the duration '%s'", (text) => {
  expect(parseOffsetReset(`by_duration:${text}`)).toBeUndefined()
})

it("a broker starts with share coordinator keys and with a value beyond a default bound, but not beyond its own", () => {
  for (const name of ["share.coordinator.state.topic.min.isr", "group.share.enable", "group.share.assignors"]) {
    expect(verdictOf(name, "1").kind).toBe("harmless")
  }
  const locks = { "group.share.partition.max.record.locks": "10000" }
  expect(shareGroupSettings(undefined, Result.getOrThrow(brokerWith(locks))).recordLocksMax).toBe(10_000)
  expect(brokerWith({ ...locks, "group.share.max.partition.max.record.locks": "5000" })).toMatchObject({
    failure: [expect.stringContaining("(5000) must be greater than or equal to")]
  })
})
