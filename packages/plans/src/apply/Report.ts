/** Words the steps and the mistakes of a run. */

import type { Finding } from "@chronik-effect/core/model/Reason.ts"
import { type Acl, aclWithNames, WILDCARD } from "@chronik-effect/core/security/Acl.ts"
import { patternText } from "@chronik-effect/core/security/AclText.ts"
import { plural } from "@chronik-effect/core/text/Plural.ts"
import { CliFailure, EXIT_USAGE } from "@chronik-effect/platform/terminal/CliFailure.ts"
import { counted, reasonKey } from "../engine/Plan.ts"
import { entityText } from "../kinds/QuotaWarnings.ts"
import type { Remark } from "./Reasons.ts"
import type { Place, SourceMap } from "./SourceMap.ts"
import type { Step } from "./State.ts"

export function aclText(acl: Acl): string {
  const { permission, principal, operation, resourceType, host } = aclWithNames(acl)
  const resource = `${resourceType} ${patternText(acl)}`
  return `${permission} ${principal} ${operation} on ${resource}${host === WILDCARD ? "" : ` from ${host}`}`
}

export function stepText(step: Step): string {
  switch (step.kind) {
    case "createTopic": {
      const { partitions, replicationFactor, configs } = step.topic
      const details = [
        ...(partitions ? [plural(partitions.value, "partition")] : []),
        ...(replicationFactor ? [plural(replicationFactor.value, "replica")] : []),
        ...Array.from(configs, ([key, { value }]) => `${key}=${value}`)
      ]
      return `create topic ${step.name}${details.length > 0 ? ` (${details.join(", ")})` : ""}`
    }
    case "addPartitions":
      return `grow topic ${step.name} from ${step.from} to ${step.to} partitions`
    case "alterConfigs":
      return `configure topic ${step.name} (${step.configs.map(({ key, from, to }) => `${key} from ${from ?? "the default"} to ${to ?? "the default"}`).join(", ")})`
    case "deleteTopic":
      return `delete topic ${step.name}`
    case "createUser":
      return `create user ${step.name}`
    case "changePassword":
    case "rewritePassword":
      return `set the password of user ${step.name}`
    case "deleteUser":
      return `delete user ${step.name}`
    case "createAcl":
      return `create ACL (${aclText(step.acl)})`
    case "deleteAcl":
      return `delete ACL (${aclText(step.acl)})`
    case "setQuota":
      return `set quota ${step.limit.key} of ${entityText(step.limit.entity)} ${step.from === undefined ? "" : `from ${step.from} `}to ${step.limit.value}`
    case "deleteQuota":
      return `delete quota ${step.limit.key}=${step.from} of ${entityText(step.limit.entity)}`
  }
}

/** A finding about a place in a file. Its message starts with that place. */
export type FileFinding = Finding & Place

/** Returns the distinct remarks, in the order of their files and lines. */
export function fileFindings(
  sources: SourceMap,
  remarks: ReadonlyArray<Remark>,
  level: Finding["level"] = "notice"
): ReadonlyArray<FileFinding> {
  const distinct = new Map(remarks.map((remark) => [JSON.stringify([remark.line, remark.reason]), remark]))
  return [...distinct.values()]
    .sort((a, b) => a.line - b.line)
    .map(({ line, reason, message }) => ({
      level,
      reason,
      message: sources.at(line, message),
      ...sources.placeOf(line)
    }))
}

export const remarkLines = (sources: SourceMap, remarks: ReadonlyArray<Remark>): ReadonlyArray<string> =>
  fileFindings(sources, remarks).map(({ message }) => message)

/** Drops the findings of plans that the file's own warnings already state, with a line. */
export function notAmong(remarks: ReadonlyArray<Remark>, findings: ReadonlyArray<Finding>): ReadonlyArray<Finding> {
  const stated = new Set(remarks.map(reasonKey))
  return findings.filter((one) => !stated.has(reasonKey(one)))
}

/** Returns the file's own warnings that a plan has too. The others are about values that the cluster already has. */
export function among(remarks: ReadonlyArray<Remark>, findings: ReadonlyArray<Finding>): ReadonlyArray<Remark> {
  const planned = new Set(findings.map(reasonKey))
  return remarks.filter((one) => planned.has(reasonKey(one)))
}

/** The length to which a list is cut in the text. */
export const SHOWN_MAX = 10

/** Keeps the first findings of each tag and level, and counts the rest, because 1,000 topics can have the same one. */
export const firstFindings = (findings: ReadonlyArray<Finding>): ReadonlyArray<Finding> =>
  [...Map.groupBy(findings, ({ level, reason }) => `${level} ${reason._tag}`).values()].flatMap((same) => [
    ...same.slice(0, SHOWN_MAX),
    ...(same.length > SHOWN_MAX
      ? [{ ...same[SHOWN_MAX]!, message: `The same applies in ${counted(same.length - SHOWN_MAX, "more case")}.` }]
      : [])
  ])

/** Returns remarks as the data in the reason of a failure. */
export const remarksJson = (
  sources: SourceMap,
  remarks: ReadonlyArray<Remark>
): ReadonlyArray<Omit<FileFinding, "level">> =>
  fileFindings(sources, remarks).map(({ path, line, reason, message }) => ({ path, line, reason, message }))

export function mistakesFailure(
  sources: SourceMap,
  remarks: ReadonlyArray<Remark>,
  ...notes: Array<string>
): CliFailure {
  const mistakes = remarksJson(sources, remarks)
  const subject = sources.fileCount > 1 ? "the files have" : "the file has"
  const heading = `Nothing was changed, because ${subject} ${plural(mistakes.length, "mistake")}:`
  return new CliFailure([heading, ...mistakes.map(({ message }) => message), ...notes], EXIT_USAGE, {
    reason: { _tag: "file-mistakes", path: sources.name, mistakes }
  })
}
