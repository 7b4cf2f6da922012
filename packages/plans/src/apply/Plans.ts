/** Makes the same plans for the steps as the commands and the console do, and finds the steps that delete something. */

import { viewOf } from "@chronik-effect/client/admin/AclAdmin.ts"
import type { ClientError } from "@chronik-effect/client/connection/ClientError.ts"
import type { KafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { LOSS_CONFIGS } from "@chronik-effect/core/config/DataLoss.ts"
import * as Effect from "effect/Effect"
import { checkPlan, prepare } from "../engine/Engine.ts"
import { failedChecks } from "../engine/Lists.ts"
import type { Kind, Plan } from "../engine/Plan.ts"
import { withOneSurvey } from "../engine/Readers.ts"
import { readTogether } from "../engine/Together.ts"
import { KINDS } from "../kinds/Kinds.ts"
import { loginCheck } from "../kinds/Logins.ts"
import type { Remark } from "./Reasons.ts"
import { stepText } from "./Report.ts"
import { type Declared, ofKind, prunes, type Step } from "./State.ts"

export interface Planned {
  readonly steps: ReadonlyArray<Step>
  readonly plan: Plan<unknown>
  /** Fails if the plan is out of date. */
  readonly check: Effect.Effect<void, ClientError>
  readonly perform: Effect.Effect<unknown, ClientError>
}

/** Whether a topic will delete records that it has now, at once or later, or the plan cannot rule that out. */
const losesRecords = ({ steps, plan }: Planned): boolean =>
  plan.effects.some(({ kind, total }) => kind === "records" && total !== 0) ||
  (failedChecks(plan.findings).length > 0 &&
    ofKind(steps, "alterConfigs").some(({ configs }) => configs.some(({ key }) => LOSS_CONFIGS.includes(key))))

/** Returns the steps that a person must confirm. */
export const lossesOf = (steps: ReadonlyArray<Step>, plans: ReadonlyArray<Planned>): ReadonlySet<Step> =>
  new Set([...steps.filter(prunes), ...plans.filter(losesRecords).flatMap((one) => one.steps)])

/** Returns the steps that a node has refused in their rehearsal. The run's own ACLs may still grant a permission. */
export function rejectionsOf(steps: ReadonlyArray<Step>, plans: ReadonlyArray<Planned>): ReadonlyArray<Remark> {
  const tags = ofKind(steps, "createAcl").length > 0 ? ["change-rejected"] : ["change-rejected", "not-permitted"]
  return plans.flatMap(({ steps: own, plan }) =>
    plan.findings.flatMap(({ reason, message }) => {
      if (!tags.includes(reason._tag)) return []
      // A plan for ACLs has many steps, and the node does not say which one it has refused.
      const subject = own.length === 1 ? stepText(own[0]!) : `change ${own.length} ACLs`
      return { line: own[0]!.line, reason, message: `Cannot ${subject}. ${message}` }
    })
  )
}

/** Lets a plan count on what other steps create. */
const expecting = <C, Seen, Result>(
  kind: Kind<C, Seen, Result>,
  add: (seen: Seen) => Partial<Seen>
): Kind<C, Seen, Result> => ({
  ...kind,
  decide: (seen, change) => kind.decide({ ...seen, ...add(seen) }, change)
})

export function plansOf(
  client: KafkaClient,
  declared: Declared,
  steps: ReadonlyArray<Step>
): Effect.Effect<ReadonlyArray<Planned>, ClientError> {
  const plans: Array<Effect.Effect<Planned, ClientError>> = []
  const plan = <C, Seen, Result>(steps: ReadonlyArray<Step>, kind: Kind<C, Seen, Result>, change: NoInfer<C>): void => {
    // The review has validated all steps in a few requests.
    const prepared = prepare({ ...kind, validate: () => Effect.void }, client, change)
    plans.push(
      Effect.map(prepared, ({ plan, perform }) => ({ steps, plan, perform, check: checkPlan(kind, client, plan) }))
    )
  }
  const [created, users] = [ofKind(steps, "createAcl"), [...(declared.users?.keys() ?? [])]]
  const added = created.map(({ acl }) => acl)
  if (added.length > 0) plan(created, KINDS.createAcls, { call: "createAcls", acls: added.map(viewOf) })
  for (const step of steps) {
    if (step.kind === "addPartitions")
      plan([step], KINDS.addPartitions, { call: step.kind, topic: step.name, partitions: step.to })
    if (step.kind === "deleteTopic") plan([step], KINDS.deleteTopic, { call: step.kind, topic: step.name })
    if (step.kind === "deleteUser") plan([step], KINDS.deleteUser, { call: step.kind, user: step.name })
    if (step.kind === "alterConfigs") {
      const { name, configs } = step
      const written = declared.topics?.get(name)?.configs
      const set = Object.fromEntries(
        configs.flatMap(({ key, to }) => (to === null ? [] : [[key, written?.get(key)?.typed ?? to]]))
      )
      const reset = configs.flatMap(({ key, to }) => (to === null ? key : []))
      plan([step], KINDS.alterConfigs, { call: step.kind, kind: "topic", name, set, reset })
    }
    if (step.kind === "setQuota") {
      const entity = Object.fromEntries(
        step.limit.entity.map(([type, name]) => [type === "client-id" ? "clientId" : type, name])
      )
      const kind = expecting(KINDS.alterQuotas, ({ logins }) =>
        typeof logins === "string" ? {} : { logins: [...logins, ...users] }
      )
      plan([step], kind, { call: "alterQuotas", entity, set: { [step.limit.key]: step.limit.value } })
    }
  }
  for (const [kind, change] of [
    ["createUser", "create"],
    ["changePassword", "replace"]
  ] as const) {
    const own = ofKind(steps, kind)
    if (own.length > 0)
      plan(
        own,
        loginCheck(change),
        own.map(({ name }) => name)
      )
  }
  const deleted = ofKind(steps, "deleteAcl")
  const deleteAcls = expecting(KINDS.deleteAcls, ({ acls }) => ({ acls: acls && [...acls, ...added] }))
  if (deleted.length > 0) plan(deleted, deleteAcls, { call: "deleteAcls", acls: deleted.map(({ acl }) => viewOf(acl)) })
  return withOneSurvey(client, readTogether(plans))
}
