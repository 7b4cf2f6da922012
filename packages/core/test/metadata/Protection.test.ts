import { Result } from "effect"
import { describe, expect, it } from "vitest"
import { makeBrokerConfig } from "../../src/config/BrokerConfig.ts"
import { missingProtection, protectionOf, type Start, type StartListener } from "../../src/metadata/Protection.ts"

type Configs = Record<string, string>

const startWith = (configs: Configs, rest: Partial<Start> = {}): Start => ({
  broker: Result.getOrThrow(makeBrokerConfig("standalone", Object.entries(configs))),
  doubtful: [],
  listeners: [],
  archive: "on",
  ...rest
})

const problems = (before: Start, after: Start) =>
  missingProtection({ records: [protectionOf(before)], hasAcls: false, hasArchive: false }, after)

describe("a missing config", () => {
  it.for([
    ["log.retention.ms", "-1", "log.retention.ms=604800000"],
    ["log.retention.minutes", "10081", "log.retention.ms=604800000"],
    ["log.retention.hours", "169", "log.retention.ms=604800000"],
    ["log.cleanup.policy", "compact", "log.cleanup.policy=delete"],
    ["log.cleaner.enable", "false", "log.cleaner.enable=true"],
    ["log.cleaner.min.compaction.lag.ms", "1", "log.cleaner.min.compaction.lag.ms=0"],
    ["log.cleaner.delete.retention.ms", "86400001", "log.cleaner.delete.retention.ms=86400000"],
    ["offsets.retention.minutes", "10081", "offsets.retention.minutes=10080"],
    ["archive.retention.ms", "-1", "archive.retention.ms=604800000"],
    ["archive.read.only", "true", "archive.read.only=false"],
    ["authorizer.class.name", "standard", "authorizer.class.name="]
  ] as const)("stops the start after %s=%s, and %s confirms the change", ([name, value, confirmation]) => {
    const before = startWith({ [name]: value })
    expect(problems(before, before)).toEqual([])
    expect(problems(before, startWith({}))).toEqual([expect.stringContaining(confirmation)])
    const confirmed = startWith(Object.fromEntries([confirmation.split("=")]))
    expect(problems(before, confirmed)).toEqual([])
    expect(problems(confirmed, startWith({}))).toEqual([])
  })

  it.for([
    { "log.retention.ms": "1000" },
    { "log.retention.hours": "168" },
    { "log.retention.bytes": "1000000" },
    { "log.cleanup.policy": "compact,delete" }
  ] as ReadonlyArray<Configs>)("is harmless if the default keeps as much: %o", (configs) => {
    expect(problems(startWith(configs), startWith({}))).toEqual([])
  })

  it("is not replaced by a weaker name that stood behind it, unless that has a new value", () => {
    const before = startWith({ "log.retention.ms": "-1", "log.retention.hours": "24" })
    expect(problems(before, startWith({ "log.retention.hours": "24" }))).toEqual([
      expect.stringContaining("log.retention.ms=86400000")
    ])
    expect(problems(before, startWith({ "log.retention.hours": "48" }))).toEqual([])
  })

  it("is not replaced by a lower value in a doubtful unit", () => {
    const doubted = startWith({ "log.retention.ms": "365" }, { doubtful: ["log.retention.ms"] })
    expect(problems(startWith({}), doubted)).toEqual([expect.stringContaining("log.retention.ms=365ms")])
    expect(problems(doubted, doubted)).toEqual([])
  })

  it("does not matter for an archive that the node does not write", () => {
    expect(problems(startWith({ "archive.retention.ms": "-1" }), startWith({}, { archive: "off" }))).toEqual([])
  })
})

describe("a listener without a login", () => {
  const closed = (name: string, protocol = "SASL_SSL"): StartListener => ({ name, protocol, open: undefined })
  const open = (name: string, hasProtocol = false, isWaived = false): StartListener => ({
    name,
    protocol: "SSL",
    open: { setting: "S", hasProtocol, isWaived }
  })
  const count = (before: ReadonlyArray<StartListener>, after: ReadonlyArray<StartListener>) =>
    problems(startWith({}, { listeners: before }), startWith({}, { listeners: after })).length

  it("stops the start if it had one, or is new beside logins", () => {
    expect(count([closed("A"), closed("B")], [closed("A"), open("B")])).toBe(1)
    expect(count([closed("A"), open("B")], [open("C")])).toBe(1)
  })

  it("stops the start if only its client certificates are missing, until they are waived", () => {
    const counts = [false, true].map((isWaived) => count([closed("A", "SSL")], [open("A", true, isWaived)]))
    expect(counts).toEqual([1, 0])
  })

  it("is stated by a new value of Kafka's listener configs, but not by one that is left", () => {
    const [MAP, LISTENERS] = ["listener.security.protocol.map", { listeners: "PLAINTEXT://:9092" }]
    const before = startWith({ ...LISTENERS, [MAP]: "PLAINTEXT:SASL_PLAINTEXT" }, { listeners: [closed("PLAINTEXT")] })
    const after = (configs: Configs) => problems(before, startWith(configs, { listeners: [open("PLAINTEXT")] })).length
    expect([after(LISTENERS), after({ ...LISTENERS, [MAP]: "PLAINTEXT:PLAINTEXT" })]).toEqual([1, 0])
  })

  it("is allowed if it is stated, had none before, or the node had no logins", () => {
    expect(count([closed("A")], [open("A", true)])).toBe(0)
    expect(count([closed("A"), open("B")], [open("B")])).toBe(0)
    expect(count([open("A")], [open("B")])).toBe(0)
  })
})

it("takes stored ACLs for a record of the authorizer", () => {
  const stored = { records: [], hasAcls: true, hasArchive: false }
  expect(missingProtection(stored, startWith({}))).toEqual([expect.stringContaining("protected by ACLs")])
})
