/**
 * Decides what a change of its configs makes a topic delete. Plans and the node's undo delay both use this rule.
 *
 * Invariant: a threat has a text if and only if one of its fields names a loss. A node warns with the text, and a plan
 * counts by the fields, so both notice the same changes.
 */
import { assert } from "../base/Assert.ts"
import { booleanOf } from "./ConfigDefinition.ts"
import { durationInWords, limitOf, newlyDeleted } from "./RetentionChange.ts"
import { type EffectiveConfigs, TIERED } from "./TierConfigs.ts"
import { IMPORT_SOURCE, UNFINISHED } from "./TopicConfig.ts"
import { type RetentionRules, retentionRulesOf } from "./TopicSettings.ts"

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

/** Why a topic deletes more records by their age than before. */
type AgeLoss =
  /** The retention time is shorter. Its warning covers the unfinished records too. */
  | "shorter-time"
  /** `keep` no longer protects the unfinished records. */
  | "keep-ends"
  /** `auto` no longer protects them. It has done so only for share groups. */
  | "auto-ends"
  | "none"

function ageLossOf(before: LossConfigs, after: LossConfigs, old: RetentionRules, next: RetentionRules): AgeLoss {
  if (limitOf(next, "retentionMs") < limitOf(old, "retentionMs")) return "shorter-time"
  // Records that never expire need no protection.
  if (!Number.isFinite(limitOf(next, "retentionMs"))) return "none"
  const protection = protectionOf(before)
  if (PROTECTIONS.indexOf(protectionOf(after)) >= PROTECTIONS.indexOf(protection)) return "none"
  return protection === "auto" ? "auto-ends" : "keep-ends"
}

export function threatOf(before: LossConfigs, after: LossConfigs): Threat | undefined {
  const old = retentionRulesOf(before.text)
  const next = retentionRulesOf(after.text)
  const ageLoss = ageLossOf(before, after, old, next)
  const ms = ageLoss === "none" ? undefined : next.retentionMs
  const bytes = limitOf(next, "retentionBytes") < limitOf(old, "retentionBytes") ? next.retentionBytes : undefined
  const compacts = next.compacts && !old.compacts
  const losesTier = booleanOf(before.text(TIERED)) && !booleanOf(after.text(TIERED))
  const releases = ageLoss === "keep-ends" || ageLoss === "auto-ends"
  const kinds = [
    releases && `unfinished records older than ${durationInWords(next.retentionMs)}`,
    newlyDeleted(old, next),
    losesTier && "the records that have left its disks"
  ].filter(Boolean)
  const hasLoss = ms !== undefined || bytes !== undefined || compacts || losesTier
  const hasText = kinds.length > 0
  assert(hasText === hasLoss, "the text of a threat must agree with its fields")
  if (!hasLoss) return undefined
  const needsShareGroups = ageLoss === "auto-ends" && kinds.length === 1
  return { text: kinds.join(", and "), ms, bytes, compacts, losesTier, needsShareGroups }
}
