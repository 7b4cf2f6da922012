import type { Condition } from "@chronik-effect/core/conditions/Conditions.ts"
import { isNodeProblem, textOf } from "@chronik-effect/core/conditions/Diagnosis.ts"
import { mergedByNodes } from "@chronik-effect/core/conditions/Lists.ts"
import { type DiskSpace, freeSpaceSentence } from "@chronik-effect/core/conditions/SettingConditions.ts"
import { IS_MIRRORED } from "@chronik-effect/core/config/MirrorSource.ts"
import { subjectOf } from "@chronik-effect/core/config/RetentionChange.ts"
import { type Reason, type Sentences, sentenceOf } from "@chronik-effect/core/model/Reason.ts"

export interface Finding {
  /** A check that the user may not make is a `warning`. One that fails is a `problem`. A `note` may pass by itself. */
  readonly level: "ok" | "note" | "warning" | "problem"
  readonly text: string
  readonly reason: Reason
  /** Only the finding of a lasting condition has these fields. `nodes` is empty if it belongs to the cluster. */
  readonly code?: string
  readonly severity?: Condition["severity"]
  readonly observation?: string
  readonly advice?: ReadonlyArray<string>
  readonly remedy?: string
  readonly nodes?: ReadonlyArray<number>
  readonly causedBy?: string
  readonly omitted?: number
}

type Advertised = { readonly node: number; readonly address: string }

const CHECKS = {
  addresses: "The advertised addresses could not be checked.",
  health: "The cluster's health could not be checked.",
  imports: "Restores and mirrors could not be checked.",
  groups: "The groups could not be checked.",
  write: "The test write has failed."
}

export type Check = keyof typeof CHECKS

type CheckReason =
  | { readonly _tag: "bootstrap-responds"; readonly bootstrap: string }
  | { readonly _tag: "bootstrap-closes"; readonly bootstrap: string }
  | ({ readonly _tag: "address-responds" } & Advertised)
  | ({ readonly _tag: "address-unreachable"; readonly cause: string; readonly isClosed?: true } & Advertised)
  | ({ readonly _tag: "address-is-loopback" } & Advertised)
  | { readonly _tag: "mirrored"; readonly topics: ReadonlyArray<string> }
  | ({ readonly _tag: "disk-space" } & DiskSpace)
  | { readonly _tag: "low-open-file-limit"; readonly files: number }
  | { readonly _tag: "record-read-back"; readonly writeMs: number }
  | { readonly _tag: "record-unreadable" }
  | { readonly _tag: "check-failed"; readonly check: Check; readonly cause: string }
  | { readonly _tag: "clock-differs-from-broker"; readonly brokerAheadMs: number }

const SENTENCES: Sentences<CheckReason> = {
  "bootstrap-responds": ({ bootstrap }) => `A broker responds at ${bootstrap}.`,
  "bootstrap-closes": ({ bootstrap }) =>
    `The broker at ${bootstrap} closes new connections, so only the conditions from the admin port were checked.`,
  "address-responds": ({ node, address }) => `Broker ${node} responds at its advertised address ${address}.`,
  "address-unreachable": ({ node, address, cause, isClosed }) =>
    isClosed
      ? `Broker ${node} advertises ${address}, which closes new connections (${cause}) Either the broker has too many connections, or a proxy in front of it cannot reach it.`
      : `Broker ${node} advertises ${address}, which is unreachable from here (${cause}) Either the broker is down, or it ` +
        "needs an --advertised-addr that its clients can reach.",
  "address-is-loopback": ({ node, address }) =>
    `Broker ${node} advertises the loopback address ${address}, which clients on other hosts cannot reach. Start it ` +
    "with --advertised-addr.",
  mirrored: ({ topics }) => `${subjectOf(topics)} ${IS_MIRRORED} It follows its source only while "mirror" runs.`,
  "disk-space": freeSpaceSentence,
  "low-open-file-limit": ({ files }) =>
    `The open file limit on this host is ${files}, and a broker needs one file per connection and segment. Raise the ` +
    "limit (ulimit -n).",
  "record-read-back": ({ writeMs }) => `A record was written in ${writeMs} ms and read back.`,
  "check-failed": ({ check, cause }) => `${CHECKS[check]} ${cause}`,
  "record-unreadable": () => "A record was acknowledged but cannot be read.",
  "clock-differs-from-broker": ({ brokerAheadMs }) =>
    `The broker's clock is ${Math.abs(brokerAheadMs)} ms ${brokerAheadMs > 0 ? "ahead of" : "behind"} this host's ` +
    "clock, which affects retention and timestamp lookups. Synchronize both with NTP."
}

export const checked = (level: Finding["level"], reason: CheckReason): Finding => ({
  level,
  text: sentenceOf(SENTENCES, reason),
  reason
})

export const levelOf = (severity: string): Finding["level"] => (severity === "problem" ? "problem" : "warning")

/** Keeps every condition. Only equal warnings of several nodes are merged. */
export const conditionFindings = (conditions: ReadonlyArray<Condition>): ReadonlyArray<Finding> =>
  [...Map.groupBy(conditions, ({ code }) => code)]
    .flatMap(([code, alike]) =>
      isNodeProblem(code) ? alike.flatMap((one) => mergedByNodes([one])) : mergedByNodes(alike)
    )
    .map((merged) => {
      const { code, severity, reason, observation, advice = [], remedy, causedBy, omitted } = merged.condition
      const optional = { ...(causedBy && { causedBy }), ...(omitted && { omitted }) }
      return {
        level: levelOf(severity),
        text: textOf(merged),
        reason,
        code,
        severity,
        ...(observation !== undefined && { observation, advice }),
        remedy,
        nodes: merged.nodes,
        ...optional
      }
    })
