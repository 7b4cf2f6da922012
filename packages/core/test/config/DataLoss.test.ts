import { threatOf } from "@chronik-effect/core/config/DataLoss.ts"
import { expect, it } from "vitest"

type Configs = Readonly<Record<string, string>>

const DEFAULTS: Configs = { "cleanup.policy": "delete", "retention.ms": "604800000", "retention.bytes": "-1" }
const of = (set: Configs) => ({
  text: (name: string) => set[name] ?? DEFAULTS[name] ?? "",
  hasRetentionTime: "retention.ms" in set
})
const [KEEP, EXPIRE] = [{ "retention.unfinished": "keep" }, { "retention.unfinished": "expire" }]
const MIRROR = { "import.source": "mirror:source:topic" }
const UNFINISHED = { text: "unfinished records older than 7 days", ms: 604_800_000 }

it.each<readonly [before: Configs, after: Configs, threat: object | undefined]>([
  [{}, { "retention.ms": "1000" }, { text: "records older than 1 second", ms: 1_000, needsShareGroups: false }],
  [{}, { "retention.ms": "-1" }, undefined],
  [{}, { "retention.ms": "604800000" }, { ...UNFINISHED, needsShareGroups: true }],
  [{}, EXPIRE, { ...UNFINISHED, needsShareGroups: true }],
  [KEEP, {}, { ...UNFINISHED, needsShareGroups: false }],
  [KEEP, { ...KEEP, "retention.ms": "604800000" }, undefined],
  [{ "retention.unfinished": " keep " }, EXPIRE, { ...UNFINISHED, needsShareGroups: false }],
  [KEEP, { "retention.ms": "1000" }, { text: "records older than 1 second", ms: 1_000 }],
  [KEEP, { "retention.ms": "-1" }, undefined],
  [EXPIRE, {}, undefined],
  [EXPIRE, { "retention.ms": "604800000" }, undefined],
  [{ "remote.storage.enable": "true" }, { "remote.storage.enable": "true" }, undefined],
  [{}, { "retention.bytes": "5" }, { bytes: 5, ms: undefined, compacts: false, losesTier: false }],
  [{ "cleanup.policy": "compact" }, { "cleanup.policy": "compact,delete" }, { ms: 604_800_000, compacts: false }],
  [{}, KEEP, undefined],
  [{}, { ...EXPIRE, "retention.bytes": "5" }, { bytes: 5, ms: 604_800_000, needsShareGroups: false }],
  [{ "remote.storage.enable": "true" }, {}, { losesTier: true, ms: undefined }],
  [
    { "remote.storage.enable": "true" },
    { "retention.ms": "1000" },
    { text: "records older than 1 second, and the records that have left its disks" }
  ],
  [MIRROR, { ...MIRROR, "retention.ms": "1000" }, undefined],
  [MIRROR, { ...MIRROR, "cleanup.policy": "compact" }, { compacts: true }],
  [MIRROR, {}, { text: "records older than 7 days" }]
])("from %j to %j threatens %j", (before, after, threat) => {
  expect(threatOf(of(before), of(after))).toEqual(threat && expect.objectContaining(threat))
})
