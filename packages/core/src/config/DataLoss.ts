/** Decides what a change of its configs makes a topic delete. Plans and the node's undo delay both use this rule. */
import { booleanOf } from "./ConfigDefinition.ts"
import { durationInWords, limitOf, newlyDeleted } from "./RetentionChange.ts"
import { type EffectiveConfigs, TIERED } from "./TierConfigs.ts"
import { IMPORT_SOURCE, UNFINISHED } from "./TopicConfig.ts"
import { retentionRulesOf } from "./TopicSettings.ts"

/** The topic configs that decide which records are deleted. */
export const LOSS_CONFIGS: ReadonlyArray<string> = [
  "cleanup.policy",
  "retention.ms",
  "retention.bytes",
  UNFINISHED,
  TIERED,
  IMPORT_SOURCE
]

export interface LossConfigs extends Pick<EffectiveConfigs, "text"> {
  /** Whether the topic or the broker sets `retention.ms`. */
  readonly hasRetentionTime: boolean
}

/** What a topic will delete that it has kept so far. */
export interface Threat {
  readonly text: string
  readonly ms: number | undefined
  readonly bytes: number | undefined
  readonly compacts: boolean
  readonly losesTier: boolean
  /** Whether only `auto` ends its protection of unfinished records, which matters only if share groups read the topic. */
  readonly needsShareGroups: boolean
}

/** Whose unfinished records stay (`group/share/UnfinishedWork`). A later one keeps more. */
const PROTECTIONS = ["none", "auto", "keep"] as const

function protectionOf({ text, hasRetentionTime }: LossConfigs): (typeof PROTECTIONS)[number] {
  const mode = text(UNFINISHED).trim()
  if (mode === "keep") return mode
  return mode === "expire" || hasRetentionTime ? "none" : "auto"
}

export function threatOf(before: LossConfigs, after: LossConfigs): Threat | undefined {
  const [old, next] = [retentionRulesOf(before.text), retentionRulesOf(after.text)]
  const lowered = (name: "retentionMs" | "retentionBytes"): number | undefined =>
    limitOf(next, name) < limitOf(old, name) ? next[name] : undefined
  const releases =
    PROTECTIONS.indexOf(protectionOf(after)) < PROTECTIONS.indexOf(protectionOf(before)) &&
    Number.isFinite(limitOf(next, "retentionMs")) &&
    lowered("retentionMs") === undefined
  const losesTier = booleanOf(before.text(TIERED)) && !booleanOf(after.text(TIERED))
  const kinds = [
    releases && `unfinished records older than ${durationInWords(next.retentionMs)}`,
    newlyDeleted(old, next),
    losesTier && "the records that have left its disks"
  ].filter(Boolean)
  if (kinds.length === 0) return undefined
  return {
    text: kinds.join(", and "),
    ms: releases ? next.retentionMs : lowered("retentionMs"),
    bytes: lowered("retentionBytes"),
    compacts: next.compacts && !old.compacts,
    losesTier,
    needsShareGroups: releases && kinds.length === 1 && protectionOf(before) === "auto"
  }
}
