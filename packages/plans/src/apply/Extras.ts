/**
 * Finds the extras: what a cluster has, and a file could list but does not. Pruning deletes from this same list, so a
 * report of the extras and a pruning run always agree. It is pure.
 *
 * The topics and configs that only the system creates are no extras, because no file can create them.
 */
import { keepsUnfinished } from "@chronik-effect/core/config/TopicConfig.ts"
import { type Acl, aclKey, Permission, WILDCARD_PRINCIPAL } from "@chronik-effect/core/security/Acl.ts"
import { deniesWrites } from "@chronik-effect/transfer/mirror/fence/Fence.ts"
import { isSystemTopic, lostPermission, protectedPrincipals, SYSTEM_CONFIG, topicProtection } from "./Protected.ts"
import type { KeptReason } from "./Reasons.ts"
import { type Caller, type Declared, type Limit, limitKey, type Present, type Prunable, sectionOf } from "./State.ts"

/** `kept` is undefined if pruning may remove the extra. */
export type Extra = { readonly kept: KeptReason | undefined } & (
  | { readonly section: "topics" | "users"; readonly name: string }
  | { readonly section: "configs"; readonly name: string; readonly key: string; readonly value: string }
  | { readonly section: "acls"; readonly acl: Acl }
  | { readonly section: "quotas"; readonly limit: Limit }
)

export interface States {
  readonly declared: Declared
  readonly present: Present
  readonly caller: Caller | undefined
}

const NEEDED: KeptReason = { _tag: "needed" }

const extraTopics = ({ declared, present }: States): ReadonlyArray<Extra> =>
  [...(present.topics ?? [])].flatMap(([name, found]): ReadonlyArray<Extra> => {
    if (isSystemTopic(name)) return []
    const listed = declared.topics?.get(name)
    const kept = topicProtection(name, found)
    if (listed === undefined) return [{ section: "topics", name, kept }]
    return [...(typeof found.configs === "string" ? [] : found.configs)]
      .filter(([key, value]) => !listed.configs.has(key) && !SYSTEM_CONFIG.test(key) && !keepsUnfinished(key, value))
      .map(([key, value]) => ({ section: "configs", name, key, value, kept }))
  })

function extraUsers({ declared, present, caller }: States): ReadonlyArray<Extra> {
  const needed = new Set([...protectedPrincipals(present, caller), ...(present.authorizer?.superUsers ?? [])])
  return [...(present.users?.keys() ?? [])]
    .filter((name) => !declared.users?.has(name))
    .map((name) => ({ section: "users", name, kept: needed.has(`User:${name}`) ? NEEDED : undefined }))
}

function extraAcls({ declared, present, caller }: States): ReadonlyArray<Extra> {
  const wanted = (declared.acls ?? []).map(({ value }) => value)
  const keys = new Set(wanted.map(aclKey))
  const unlisted = (present.acls ?? []).filter((acl) => !keys.has(aclKey(acl)))
  if (unlisted.length === 0) return []
  const needed = new Set(protectedPrincipals({ acls: [...wanted, ...unlisted] }, caller))
  const keptOf = (acl: Acl): KeptReason | undefined => {
    if (deniesWrites(acl)) return { _tag: "write-fence" }
    return acl.permission === Permission.ALLOW && needed.has(acl.principal) ? NEEDED : undefined
  }
  if (lostPermission(declared, present, [...wanted, ...unlisted.filter(keptOf)], caller) !== undefined)
    needed.add(WILDCARD_PRINCIPAL)
  return unlisted.map((acl) => ({ section: "acls", acl, kept: keptOf(acl) }))
}

function extraQuotas({ declared, present }: States): ReadonlyArray<Extra> {
  const keys = new Set(declared.quotas?.map(({ value }) => limitKey(value)))
  return (present.quotas ?? [])
    .filter((limit) => !keys.has(limitKey(limit)))
    .map((limit) => ({ section: "quotas", limit, kept: undefined }))
}

export const extrasOf = (states: States): ReadonlyArray<Extra> =>
  [extraTopics, extraUsers, extraAcls, extraQuotas].flatMap((find) => find(states))

/** Whether a run prunes this part of the cluster. A section that the file lacks is never pruned. */
export const isPruned = (part: Prunable, declared: Declared, prune: ReadonlySet<Prunable>): boolean =>
  prune.has(part) && declared[sectionOf(part)] !== undefined
