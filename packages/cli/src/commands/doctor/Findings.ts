/** What `doctor` prints: the cluster's lasting conditions, and the results of its own attempts from this host. */
import { nodeProblemOf } from "@chronik-effect/client/health/ClusterHealth.ts"
import type { Condition } from "@chronik-effect/core/conditions/Conditions.ts"
import { countOf, mergedByNodes } from "@chronik-effect/core/conditions/Lists.ts"
import { type DiskSpace, freeSpaceSentence } from "@chronik-effect/core/conditions/SettingConditions.ts"
import { IS_MIRRORED } from "@chronik-effect/core/config/MirrorSource.ts"
import { subjectOf } from "@chronik-effect/core/config/RetentionChange.ts"
import { isProblemKind } from "@chronik-effect/core/model/Problem.ts"
import { type Reason, type Sentences, sentenceOf } from "@chronik-effect/core/model/Reason.ts"
import { describeProblem } from "../../render/problems.ts"

export interface Finding {
  /** A check that could not be made is a `warning`. */
  readonly level: "ok" | "warning" | "problem"
  readonly text: string
  readonly reason: Reason
  /** Only the finding of a lasting condition has these fields. `nodes` is empty if it belongs to the cluster. */
  readonly code?: string
  readonly severity?: Condition["severity"]
  readonly remedy?: string
  readonly nodes?: ReadonlyArray<number>
}

type Advertised = { readonly node: number; readonly address: string }

type CheckReason =
  | { readonly _tag: "bootstrap-responds"; readonly bootstrap: string }
  | ({ readonly _tag: "address-responds" } & Advertised)
  | ({ readonly _tag: "address-unreachable"; readonly cause: string } & Advertised)
  | ({ readonly _tag: "address-is-loopback" } & Advertised)
  | { readonly _tag: "mirrored"; readonly topics: ReadonlyArray<string> }
  | ({ readonly _tag: "disk-space" } & DiskSpace)
  | { readonly _tag: "low-open-file-limit"; readonly files: number }
  | { readonly _tag: "record-read-back"; readonly writeMs: number }
  | { readonly _tag: "record-unreadable" }
  | { readonly _tag: "clock-differs-from-broker"; readonly brokerAheadMs: number }

const SENTENCES: Sentences<CheckReason> = {
  "bootstrap-responds": ({ bootstrap }) => `A broker responds at ${bootstrap}.`,
  "address-responds": ({ node, address }) => `Broker ${node} responds at its advertised address ${address}.`,
  "address-unreachable": ({ node, address, cause }) =>
    `Broker ${node} advertises ${address}, which is unreachable from here (${cause}) Either the broker is down, or it ` +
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

const findingOf = (
  { code, severity, reason, remedy }: Condition,
  text: string,
  nodes: ReadonlyArray<number>
): Finding => ({
  level: severity === "problem" ? "problem" : "warning",
  text,
  reason,
  code,
  severity,
  remedy,
  nodes
})

/** The number of problems shown per node and kind. A node that has lost its files has one problem per partition. */
const PROBLEMS_SHOWN_MAX = 5

const problemFindings = (problems: ReadonlyArray<Condition>): ReadonlyArray<Finding> =>
  [...Map.groupBy(problems, ({ node }) => node).values()].flatMap((alike) => {
    const { node, kind } = nodeProblemOf(alike[0]!)
    const shown = alike.slice(0, PROBLEMS_SHOWN_MAX)
    const findings = shown.map((one) => findingOf(one, describeProblem(nodeProblemOf(one)), [node]))
    const others = alike.slice(PROBLEMS_SHOWN_MAX)
    if (others.length === 0) return findings
    const text = `Node ${node}, ${kind}: ${countOf(others)} more. "cluster status --json" lists all of them.`
    return [...findings, findingOf({ ...others[0]!, reason: { _tag: kind, omitted: countOf(others) } }, text, [node])]
  })

export const conditionFindings = (conditions: ReadonlyArray<Condition>): ReadonlyArray<Finding> =>
  [...Map.groupBy(conditions, ({ code }) => code)].flatMap(([code, alike]) =>
    isProblemKind(code) || code === "down" || code === "unreachable"
      ? problemFindings(alike)
      : mergedByNodes(alike).map(({ condition, text, nodes }) => findingOf(condition, text, nodes))
  )
