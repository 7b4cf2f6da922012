/** Says how each admin call that is not a view gets its line in the audit log. A call without an entry does not compile. */
import type { RegistryTransport } from "@chronik-effect/client/registry/RegistryTransport.ts"
import type { AdminError } from "@chronik-effect/core/admin/AdminErrors.ts"
import type { AdminRpc, AdminViews, Input } from "@chronik-effect/core/admin/AdminRpcs.ts"
import type { Requester } from "@chronik-effect/core/security/Authorizer.ts"
import { Cause, Effect, type Exit, Option } from "effect"
import type { RpcGroup } from "effect/rpc"
import { capitalize } from "effect/String"
import type { Audit } from "../../access/Audit.ts"

type Tag = Exclude<AdminRpc["_tag"], RpcGroup.Rpcs<typeof AdminViews>["_tag"]>

/** Returns what the call changes, or undefined if the call itself is not logged. */
type Rule<In> = (input: In) => string | undefined

/** The call sends Kafka or registry requests as its caller, and those are logged. */
const byRequests: Rule<unknown> = () => undefined
const preview = byRequests
/** Writing records is not an administrative change. */
const records = byRequests

const RULES: { readonly [Call in Tag]: Rule<Input<Call>> } = {
  SyncArchive: () => "the archive",
  FinishUpgrade: () => "the data format",
  AcceptClock: ({ dryRun }) => (dryRun ? undefined : "this node's clock"),
  DevOrder: ({ action, node }) => `${action} node ${node}`,
  ApplyPlan: ({ change }) => RULES[capitalize(change.call)](change as never),

  Plan: preview,
  CheckTopic: preview,
  CheckSchema: preview,
  Produce: records,
  ProduceWithSchema: records,
  ResendRecord: records,

  CreateTopic: byRequests,
  DeleteTopic: byRequests,
  AddPartitions: byRequests,
  DeleteRecords: byRequests,
  AlterConfigs: byRequests,
  ResetGroup: byRequests,
  DeleteOffsets: byRequests,
  DeleteGroup: byRequests,
  Redrive: byRequests,
  Discard: byRequests,
  AbortTransaction: byRequests,
  TerminateTransaction: byRequests,
  Reassign: byRequests,
  SetReplicationFactor: byRequests,
  SpreadReplicas: byRequests,
  ResetPartition: byRequests,
  ElectPreferred: byRequests,
  TransferLeadership: byRequests,
  AddNode: byRequests,
  RemoveNode: byRequests,
  ForgetNode: byRequests,
  UpdateFeature: byRequests,
  AlterQuotas: byRequests,
  SetPassword: byRequests,
  DeleteUser: byRequests,
  CreateAcls: byRequests,
  DeleteAcls: byRequests,
  CreateDelegationToken: byRequests,
  RenewDelegationToken: byRequests,
  ExpireDelegationToken: byRequests,
  RegisterSchema: byRequests,
  DeleteSubject: byRequests,
  DeleteSchemaVersion: byRequests,
  SetCompatibility: byRequests
}

type Result = { readonly changed?: boolean } | undefined
type Handler = (input: never) => Effect.Effect<Result, AdminError>

function outcomeOf(exit: Exit.Exit<Result, AdminError>): string {
  if (exit._tag === "Success") return exit.value?.changed === false ? "unchanged" : "done"
  return Option.getOrUndefined(Cause.findErrorOption(exit.cause))?._tag ?? "interrupted"
}

export function withAudit<Handlers extends object>(
  handlers: Handlers,
  audit: Audit | undefined,
  user: Requester | undefined
): Handlers {
  if (audit === undefined) return handlers
  const wrapped = Object.entries(RULES).map(([tag, rule]): [string, Handler] => [
    tag,
    (input) =>
      Effect.onExit((Reflect.get(handlers, tag) as Handler)(input), (exit) =>
        Effect.sync(() => {
          const what = rule(input)
          if (what !== undefined) audit.logChange(user ?? audit.node, `admin.${tag}`, what, outcomeOf(exit))
        })
      )
  ])
  return { ...handlers, ...Object.fromEntries(wrapped) }
}

/** An external registry knows only the node's credentials, so the node logs who has made a change there. */
export const auditedTransport =
  (transport: RegistryTransport, audit: Audit, user: Requester | undefined): RegistryTransport =>
  (request) =>
    Effect.onExit(transport(request), (exit) =>
      Effect.sync(() => {
        const line = `${request.method} ${request.url}`
        if (!REGISTRY_READS.test(line))
          audit.logSchemaChange(user, line, exit._tag === "Success" ? exit.value.status : undefined)
      })
    )

/** A check of compatibility and a lookup of a schema use POST too. */
const REGISTRY_READS = /^GET |^POST \/(compatibility\/|subjects\/[^/]+$)/
