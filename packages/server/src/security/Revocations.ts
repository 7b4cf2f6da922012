/**
 * Makes a revocation last, by rejecting a change of a user or an ACL that a node's settings or its startup file would undo.
 *
 * Each node has its own settings and file, so all are asked. In a cluster with startup files, a revocation needs every
 * node's response.
 */
import type { AlterScramCredentials } from "@chronik-effect/core/metadata/Command.ts"
import type { MetadataImage } from "@chronik-effect/core/metadata/MetadataImage.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import type { AccessChange } from "@chronik-effect/core/peer/RequestRpcs.ts"
import { staticPasswordIn } from "@chronik-effect/core/security/Credentials.ts"
import { NODE, type Principal } from "@chronik-effect/core/security/Principal.ts"
import { fileSalt, scramCredential } from "@chronik-effect/platform/crypto/ScramKeys.ts"
import { sameHash } from "@chronik-effect/platform/crypto/Secret.ts"
import { Effect, HashMap } from "effect"
import type { ProposalResult } from "../access/SecurityChanges.ts"
import { NodeConfig } from "../config/NodeConfig.ts"
import type { StartupEntries } from "../config/NodeSettings.ts"
import { MetadataStore } from "../metadata/MetadataStore.ts"
import { ClusterPeers, REQUEST_TIMEOUT_MS } from "../peer/PeerRpc.ts"
import { otherLogins } from "./OtherLogins.ts"

type Changes = ReadonlyArray<AccessChange>
type SetCredential = Extract<AccessChange, { readonly _tag: "SetCredential" }>

export const credentialChanges = (user: string, changes: AlterScramCredentials["changes"]): Changes =>
  changes.map((change) => ({ _tag: "SetCredential", user, ...change }))

const setsPassword = ({ mechanism, credential }: SetCredential, password: string): Effect.Effect<boolean> =>
  credential === null
    ? Effect.succeed(false)
    : Effect.map(scramCredential(mechanism, password, credential.salt, credential.iterations), ({ storedKey }) =>
        sameHash(storedKey, credential.storedKey)
      )

/** A start replaces only a password that `apply` has set, and keeps all others. */
const isFromFile = (change: AccessChange, clusterId: string | null): boolean =>
  change._tag === "SetCredential" &&
  change.credential !== null &&
  sameHash(change.credential.salt, fileSalt(clusterId, change.user, change.mechanism))

const undoneByFile = Effect.fnUntraced(function* (
  change: AccessChange,
  { users, acls, outdated }: StartupEntries,
  { nodeId, clusterId }: { readonly nodeId: number; readonly clusterId: string | null }
): Effect.fn.Return<string | undefined> {
  const because = (place: string, what: string, remedy: string): string =>
    `${place} lists ${what}, so the next start of node ${nodeId} would undo this change. ${outdated ?? remedy}`
  const remove = "Remove it from that file, and try again. A deny ACL needs no change to the file."
  if (change._tag === "RemoveAcl") {
    const place = acls.get(change.aclKey)
    return place && because(place, "an ACL that this would delete", remove)
  }
  const listed = users.get(change.user)
  if (listed === undefined) return undefined
  if (change.credential === null) return because(listed.place, `the user ${change.user}`, remove)
  if (listed.password === undefined || !isFromFile(change, clusterId)) return undefined
  if (yield* setsPassword(change, listed.password)) return undefined
  const remedy = 'Change the password there first, or use "chronik-effect user passwd".'
  return because(listed.place, `another password for ${change.user}`, remedy)
})

/** Returns the check of this node's own settings and file. */
const makeOwnCheck = Effect.gen(function* () {
  const config = yield* NodeConfig
  const { image, brokerConfig } = yield* MetadataStore
  const { nodeId, gate } = config
  /** Storing a static user's own password is the way to make that user a stored one. */
  const undoneBySettings = Effect.fnUntraced(function* (change: SetCredential): Effect.fn.Return<string | undefined> {
    const { of, passwordOf } = otherLogins(brokerConfig(), config)
    const fixed = of(change.user).filter(({ kind }) => kind === "static-password")
    for (const [password, logins] of Map.groupBy(fixed, passwordOf))
      if (!(yield* setsPassword(change, password)))
        return staticPasswordIn(logins.map((login) => ({ ...login, node: nodeId })))
    return undefined
  })
  return Effect.fnUntraced(function* (changes: Changes, isStart: boolean): Effect.fn.Return<string | null> {
    const { clusterId } = image()
    const files = isStart ? [] : (gate?.readEntries?.(changes.some((one) => isFromFile(one, clusterId))) ?? [])
    for (const change of changes) {
      let reason = change._tag === "SetCredential" ? yield* undoneBySettings(change) : undefined
      for (const entries of files) reason ??= yield* undoneByFile(change, entries, { nodeId, clusterId })
      if (reason !== undefined) return reason
    }
    return null
  })
})

/** Responds to the other nodes' checks, until the scope closes. */
export const serveUndoChecks = Effect.gen(function* () {
  const [peers, check] = [yield* ClusterPeers, yield* makeOwnCheck]
  if (peers) yield* peers.rpc.serve("CheckAccessChanges", ({ changes, isStart }) => check(changes, isStart))
})

const revokes = (change: Changes[number], { scramUsers }: MetadataImage): boolean =>
  change._tag === "RemoveAcl" || HashMap.has(scramUsers, change.user)

const unasked = (node: number): string =>
  `Node ${node} is down or runs an older release, so its startup file may still undo this change. Start, upgrade or ` +
  "remove that node first. A deny ACL works at once."

/** Returns the rejection of the changes, if a node would undo one of them. */
export type UndoCheck = (changes: Changes, caller?: Principal) => Effect.Effect<ProposalResult | undefined>

export const makeUndoCheck: Effect.Effect<UndoCheck, never, ClusterPeers | MetadataStore | NodeConfig> = Effect.gen(
  function* () {
    const [peers, check] = [yield* ClusterPeers, yield* makeOwnCheck]
    const [{ nodeId, gate }, { image }] = [yield* NodeConfig, yield* MetadataStore]
    const ask = (node: number, changes: Changes, isStart: boolean): Effect.Effect<string | null> => {
      if (node === nodeId || peers === undefined) return check(changes, isStart)
      return peers.rpc.call(node, "CheckAccessChanges", { changes, isStart }).pipe(
        Effect.timeout(REQUEST_TIMEOUT_MS),
        Effect.catch(({ message }) =>
          // The nodes of a cluster start alike, so the other node has a file if this one has.
          gate !== undefined && !isStart && changes.some((one) => revokes(one, image()))
            ? Effect.succeed(unasked(node))
            : Effect.as(
                Effect.logWarning(`Could not ask node ${node} whether it would undo a change of access: ${message}`),
                null
              )
        )
      )
    }
    return Effect.fnUntraced(function* (changes, caller) {
      // While a rolling restart spreads a new file, the nodes differ. So a start answers only to its own node's settings.
      const isStart = caller?.type === NODE && changes.every((one) => isFromFile(one, image().clusterId))
      const nodes = isStart ? [Number(caller.name)] : new Set([nodeId, ...image().brokers.keys()])
      const reasons = yield* Effect.forEach(nodes, (node) => ask(node, changes, isStart), { concurrency: "unbounded" })
      const message = reasons.find((reason) => reason !== null)
      return message === undefined ? undefined : { errorCode: ErrorCode.POLICY_VIOLATION, message }
    })
  }
)
