/** Words the steps and the mistakes of a run. */

import { aclWithNames, PatternType, WILDCARD } from "@chronik-effect/core/security/Acl.ts"
import { plural } from "@chronik-effect/core/text/Plural.ts"
import { type CliFailure, usage } from "@chronik-effect/platform/terminal/CliFailure.ts"
import { entityText } from "../kinds/QuotaWarnings.ts"
import type { Remark, Step } from "./State.ts"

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
    case "deleteAcl": {
      const { permission, principal, operation, resourceType, resourceName, host } = aclWithNames(step.acl)
      const resource = `${resourceType} ${resourceName}${step.acl.patternType === PatternType.PREFIXED ? WILDCARD : ""}`
      return `${step.kind === "createAcl" ? "create" : "delete"} ACL (${permission} ${principal} ${operation} on ${resource}${host === WILDCARD ? "" : ` from ${host}`})`
    }
    case "setQuota":
      return `set quota ${step.limit.key} of ${entityText(step.limit.entity)} ${step.from === undefined ? "" : `from ${step.from} `}to ${step.limit.value}`
    case "deleteQuota":
      return `delete quota ${step.limit.key}=${step.from} of ${entityText(step.limit.entity)}`
  }
}

/** Returns `FILE:LINE: TEXT`, which editors turn into links. */
export const remarkLines = (path: string, remarks: ReadonlyArray<Remark>): ReadonlyArray<string> => [
  ...new Set(
    remarks.toSorted((a, b) => a.line - b.line).map(({ line, text }) => `${path}${line > 0 ? `:${line}` : ""}: ${text}`)
  )
]

export function mistakesFailure(path: string, mistakes: ReadonlyArray<Remark>, ...notes: Array<string>): CliFailure {
  const lines = remarkLines(path, mistakes)
  return usage([`Nothing was changed, because the file has ${plural(lines.length, "mistake")}:`, ...lines, ...notes])
}
