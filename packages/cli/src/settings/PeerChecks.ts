/** Validates the cluster settings that depend on each other. */

import { LOOPBACK } from "@chronik-effect/core/config/ListenerConfig.ts"
import { usage } from "@chronik-effect/platform/terminal/CliFailure.ts"
import { listenersOf } from "@chronik-effect/server/config/Listeners.ts"
import { bindsEverywhere } from "@chronik-effect/server/config/NodeConfig.ts"
import type { NodeConfigValues } from "@chronik-effect/server/config/NodeSettings.ts"
import { restrictsClients } from "@chronik-effect/server/config/Protection.ts"
import * as Result from "effect/Result"
import type { Draft } from "./Draft.ts"

/**
 * The minimum secret length. The handshake reveals a keyed hash to any caller, so a short secret can be guessed
 * offline.
 */
const SECRET_BYTES_MIN = 16
const MAKE_SECRET = 'Create one with "openssl rand -base64 32".'
const ADD_SECRET =
  `Give all nodes the same --cluster-secret-file (CHRONIK_CLUSTER_SECRET_FILE). ${MAKE_SECRET} If the cluster is ` +
  'running without a secret, restart each node with the secret and "--previous-cluster-secret-file none" ' +
  "(CHRONIK_PREVIOUS_CLUSTER_SECRET_FILE=none), then restart each node without that flag."

/** Throws if the node must not start. Returns warnings. */
export function checkPeers(values: NodeConfigValues): ReadonlyArray<string> {
  const { peers, nodeId, peerHost = values.host } = values
  if (peers === undefined && values.acceptedLoss !== undefined) {
    throw usage('--accept-data-loss is for a node of a cluster. For a damaged single node, see "salvage --help".')
  }
  if (values.joinsOnly === true && (peers ?? []).every(({ node }) => node === nodeId)) {
    throw usage("--join-only needs a cluster to join. List this node and at least one other node with --peer.")
  }
  if (peers === undefined) return []
  const own = peers.find(({ node }) => node === nodeId)
  if (own === undefined) {
    const given = peers.map(({ node }) => node).join(", ")
    throw usage(
      `This is node ${nodeId}, but --peer lists only ${given}. List every node of the cluster, including this one.`
    )
  }
  const isExposed = !LOOPBACK.test(peerHost) || peers.some((peer) => !LOOPBACK.test(peer.host))
  const warnings = values.clusterSecret === undefined ? withoutSecret(values, isExposed) : withSecret(values, isExposed)
  if (!LOOPBACK.test(peerHost) || LOOPBACK.test(own.host)) return warnings
  return [
    ...warnings,
    `The peer port listens only on ${peerHost}, but --peer lists this node at ${own.host}. Pass --host 0.0.0.0 ` +
      "if the other nodes cannot connect."
  ]
}

function withoutSecret(values: NodeConfigValues, isExposed: boolean): ReadonlyArray<string> {
  if (values.previousClusterSecret !== undefined) {
    throw usage("--previous-cluster-secret-file needs the new secret as well: pass it with --cluster-secret-file.")
  }
  if (restrictsClients(values)) {
    throw usage(
      "This node authenticates or authorizes clients, and without a cluster secret any process could bypass that on " +
        `the peer port. ${ADD_SECRET}`
    )
  }
  if (values.peersWithoutSecret === true) {
    return [
      "The controller listener requires no password, so any process that can connect to it can act as a node " +
        "(with TLS, any process with a trusted certificate). Keep that port private, or give all nodes the same " +
        "--cluster-secret-file."
    ]
  }
  if (isExposed) throw usage(`Nodes that other hosts can reach need a shared secret. ${ADD_SECRET}`)
  return []
}

function withSecret(values: NodeConfigValues, isExposed: boolean): ReadonlyArray<string> {
  const warnings: Array<string> = []
  if (values.clusterSecret!.length < SECRET_BYTES_MIN) {
    const message = `The cluster secret is shorter than ${SECRET_BYTES_MIN} characters and can be guessed. ${MAKE_SECRET} To replace it in a running cluster, restart each node with the new --cluster-secret-file and the old one as --previous-cluster-secret-file, then restart each node without the old one.`
    if (isExposed && restrictsClients(values)) throw usage(message)
    warnings.push(message)
  }
  if (values.previousClusterSecret !== undefined) {
    const accepted = values.previousClusterSecret === "none" ? "peers without a secret" : "the previous secret"
    warnings.push(
      `The peer port still accepts ${accepted}. When all nodes have the new secret, restart each without --previous-cluster-secret-file.`
    )
  }
  return warnings
}

/**
 * Returns the host that the peer port binds, for a node that has listeners but no `--host`. By default, it is the
 * node's own address in `--peer`.
 */
export function peerHostOf(values: NodeConfigValues, draft: Pick<Draft, "host">): Pick<NodeConfigValues, "peerHost"> {
  const own = values.peers?.find(({ node }) => node === values.nodeId)
  const hasListeners = values.listeners !== undefined || values.broker.has("listeners")
  if (own === undefined || values.peerHost !== undefined || draft.host !== undefined || !hasListeners) return {}
  const listeners = Result.getOrElse(listenersOf(values, values.broker), () => [])
  // Prefer a listener's wildcard address, because in a container the name in --peer may resolve to an address that this
  // host does not have.
  const wildcard = LOOPBACK.test(own.host) ? undefined : listeners.find(({ host }) => bindsEverywhere(host))
  return { peerHost: wildcard?.host ?? (own.host === "localhost" ? values.host : own.host) }
}

/** Reads the cluster secret files that the settings name. `read` resolves a path and returns the file's text. */
export function secretsOf(
  { clusterSecretFile: current, previousClusterSecretFile: previous }: Draft,
  read: (path: string) => string
): Pick<NodeConfigValues, "clusterSecret" | "previousClusterSecret"> {
  const secretIn = (path: string) => secretOf(read(path), path)
  return {
    ...(current === undefined ? {} : { clusterSecret: secretIn(current) }),
    ...(previous === undefined ? {} : { previousClusterSecret: previous === "none" ? previous : secretIn(previous) })
  }
}

/** Returns the secret in a file's text, without surrounding whitespace. */
function secretOf(text: string, path: string): Uint8Array {
  const secret = text.trim()
  if (secret === "") throw usage(`The file ${path} is empty. It must contain the same random text on all nodes.`)
  return new TextEncoder().encode(secret)
}

/**
 * Derives a cluster secret from the password with which Kafka's nodes authenticate to each other. scrypt makes each
 * guess expensive.
 */
export const secretOfPassword = (password: string): Uint8Array =>
  Uint8Array.from(process.getBuiltinModule("node:crypto").scryptSync(password, "chronik-effect cluster secret", 32))
