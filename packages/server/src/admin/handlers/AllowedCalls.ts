/**
 * Tells the console which calls to offer, by the table in `core/admin/Needs.ts`. It grants nothing and audits nothing: each call
 * is still checked when it is made. The permission matrix compares its answers with those checks.
 */

import { redriveLogOf } from "@chronik-effect/client/jobs/JobTopics.ts"
import type { AdminRpc, Input } from "@chronik-effect/core/admin/AdminRpcs.ts"
import { CONTROL, INSPECT, needsOf } from "@chronik-effect/core/admin/Needs.ts"
import { type Acl, PatternType, ResourceType } from "@chronik-effect/core/security/Acl.ts"
import type { Requester } from "@chronik-effect/core/security/Authorizer.ts"
import { type Need, onTopic } from "@chronik-effect/core/security/Denial.ts"
import { principalText } from "@chronik-effect/core/security/Principal.ts"
import { SUBJECT_PREFIX } from "@chronik-effect/core/security/SubjectAcls.ts"
import { pace } from "@chronik-effect/platform/runtime/Slices.ts"
import { Effect, HashMap } from "effect"
import { MetadataStore } from "../../metadata/MetadataStore.ts"
import type { Allows } from "../caller/Permissions.ts"
import type { NodeRegistry } from "./NodeRegistry.ts"

type Tag = AdminRpc["_tag"]
type Resource = Input<"AllowedCalls">

export const OFFERED: Readonly<Record<Resource["kind"], ReadonlyArray<Tag>>> = {
  cluster: [
    "Configs",
    "AlterConfigs",
    "Users",
    "SetPassword",
    "DeleteUser",
    "Acls",
    "CreateAcls",
    "DeleteAcls",
    "ClusterTraces",
    "Fibers",
    "Events",
    "Throughput",
    "DevOrder"
  ],
  topic: [
    "Configs",
    "AlterConfigs",
    "CreateTopic",
    "DeleteTopic",
    "AddPartitions",
    "Records",
    "Produce",
    "ResendRecord",
    "DeleteRecords",
    "AbortTransaction"
  ],
  group: ["Configs", "AlterConfigs", "ResetGroup", "DeleteGroup", "Redrive", "Discard"],
  subject: ["Subject", "RegisterSchema", "DeleteSubject"],
  transactionalId: ["TerminateTransaction"]
}

/** Returns the permissions that the table leaves to the registry or the queue. */
function laterNeeds(tag: Tag, { kind, name }: Resource, registry: NodeRegistry | undefined): ReadonlyArray<Need> {
  if (tag === "Redrive" || tag === "Discard")
    return [onTopic("READ", redriveLogOf(name)), onTopic("WRITE", redriveLogOf(name))]
  if (kind !== "subject") return []
  if (registry?.kind === "external") return [tag === "Subject" ? INSPECT : CONTROL]
  return [onTopic(tag === "Subject" ? "DESCRIBE" : tag === "DeleteSubject" ? "DELETE" : "WRITE", SUBJECT_PREFIX + name)]
}

/** Stands for a name, or for the end of a name, that no ACL mentions. */
const OTHER = "\0"

/** Returns a name that the ACL covers, if it is a topic or subject ACL of the user. */
function exampleOf({ resourceType, resourceName, patternType, principal }: Acl, user: Requester): string | undefined {
  if (resourceType !== ResourceType.TOPIC || (principal !== principalText(user.principal) && principal !== "User:*"))
    return undefined
  return patternType === PatternType.PREFIXED ? resourceName + OTHER : resourceName
}

export const allowedCallHandlers = Effect.fnUntraced(function* (
  user: Requester | undefined,
  allows: Allows,
  registry: NodeRegistry | undefined
) {
  const { image } = yield* MetadataStore
  const may = (tag: Tag, resource: Resource): boolean => {
    if (user === undefined) return true
    const input = { ...resource, [resource.kind]: resource.name }
    return [...needsOf(tag, input, principalText(user.principal)), ...laterNeeds(tag, resource, registry)].every(allows)
  }
  return {
    AllowedCalls: Effect.fnUntraced(function* (resource: Resource) {
      const allowed = new Set(OFFERED[resource.kind].filter((tag) => may(tag, resource)))
      if (resource.kind !== "cluster") return [...allowed]
      const tryCreating = (name: string): void => {
        const isSubject = name.startsWith(SUBJECT_PREFIX)
        const tag = isSubject ? "RegisterSchema" : "CreateTopic"
        const created: Resource = isSubject
          ? { kind: "subject", name: name.slice(SUBJECT_PREFIX.length) }
          : { kind: "topic", name }
        if (may(tag, created)) allowed.add(tag)
      }
      tryCreating(OTHER)
      tryCreating(SUBJECT_PREFIX + OTHER)
      for (const acl of HashMap.values(image().acls)) {
        const name = user && exampleOf(acl, user)
        if (name !== undefined) tryCreating(name)
        yield* pace
      }
      return [...allowed]
    })
  }
})
