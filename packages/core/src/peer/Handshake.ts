/**
 * The handshake that opens every peer connection, in which two nodes verify that they belong to the same cluster.
 *
 * The connecting node sends `Hello` with its claims: its version, identity and cluster id. The other node responds with
 * `Welcome`, which holds its own claims and its proof of the shared secret. It then receives the connecting node's
 * `Proof`, and sends `Accepted`. Any mismatch ends in `Refused`, with a message that both sides log. A proof is a keyed
 * hash over both nonces and the claims, so it is valid for only one connection and one direction. The secret itself is
 * never sent.
 *
 * A node that has not joined a cluster yet has no cluster id, and matches any cluster.
 *
 * By design, this module has no encryption (put peers on a private network or in a tunnel), no sockets and no hash
 * implementation.
 */

import { pack, unpack } from "../metadata/Row.ts"
import { FOR_ROLLING_UPGRADE } from "../model/RollingUpgrade.ts"
import { ProtocolError } from "../protocol/codec/ProtocolError.ts"
import { flagText } from "../text/Command.ts"
import { OLDEST_PEER_REVISION, PEER_PROTOCOL_VERSION, PEER_REVISION } from "./PeerRpcs.ts"

/** The traffic on a connection: the `Raft` and `Control` calls, or `Replicate`. */
export type LinkKind = "calls" | "replicas"

/** A bidirectional connection to a service on the called node. */
export type TunnelKind = "requests" | "kafka" | "user"

export type ConnectionKind = LinkKind | TunnelKind

export interface PeerClaims {
  readonly version: number
  readonly node: number
  /** The id of the node's data directory. */
  readonly directoryId: string
  /** Null if the node is not in a cluster yet. */
  readonly clusterId: string | null
  /** Whether the node's metadata log has entries. If so, its peers must not bootstrap a new cluster. */
  readonly holdsMetadata: boolean
  readonly nonce: Uint8Array
  /** The id of this process run (`metadata/Incarnation`). The proof covers neither this field nor the following ones. */
  readonly incarnation?: number | undefined
  /** The ids of the nodes that this node needs to bootstrap a cluster, including its own id. */
  readonly founders?: ReadonlyArray<number> | undefined
  /** The node's `PEER_REVISION`, or undefined for 0. The caller sends it with `Proof`, not with `Hello`. */
  readonly revision?: number | undefined
  /** The node's wall clock. Only `Hello` has it. */
  readonly wallMs?: number | undefined
}

export type HandshakeMessage =
  | { readonly _tag: "Hello"; readonly kind: ConnectionKind; readonly to: number; readonly claims: PeerClaims }
  | {
      readonly _tag: "Welcome"
      readonly claims: PeerClaims
      readonly proof: Uint8Array
      /** During a secret rotation, `proof` uses the previous secret and this field uses the new secret. */
      readonly nextProof?: Uint8Array | undefined
    }
  | { readonly _tag: "Proof"; readonly proof: Uint8Array; readonly revision?: number | undefined }
  | { readonly _tag: "Accepted" }
  | { readonly _tag: "Refused"; readonly sentence: string }

const KIND_CODES: Readonly<Record<ConnectionKind, number>> = { calls: 0, replicas: 1, kafka: 2, user: 6, requests: 7 }
/** The number of claim fields, both inside and outside the proof. `wallMs` or `nextProof` follows them. */
const CLAIM_FIELDS = 9
const NONCE_BYTES_MIN = 16
const MESSAGE_MAX = 500

const packClaims = ({ version, node, directoryId, clusterId, holdsMetadata, nonce }: PeerClaims) => [
  version,
  node,
  directoryId,
  clusterId,
  holdsMetadata,
  nonce
]

const packUnproven = ({ incarnation, founders }: PeerClaims) => [
  incarnation ?? null,
  founders ?? null,
  FOR_ROLLING_UPGRADE.acceptsTunnels
]

export const encodeHandshake = (message: HandshakeMessage): Uint8Array => {
  switch (message._tag) {
    case "Hello":
      return pack([
        1,
        KIND_CODES[message.kind],
        message.to,
        ...packClaims(message.claims),
        ...packUnproven(message.claims),
        ...(message.claims.wallMs === undefined ? [] : [message.claims.wallMs])
      ])
    case "Welcome":
      return pack([
        2,
        message.proof,
        ...packClaims(message.claims),
        ...packUnproven(message.claims),
        message.nextProof ?? null,
        ...(message.claims.revision === undefined ? [] : [message.claims.revision])
      ])
    case "Proof":
      return pack([3, message.proof, ...(message.revision === undefined ? [] : [message.revision])])
    case "Accepted":
      return pack([4])
    case "Refused":
      return pack([5, message.sentence])
  }
}

const malformed = (): never => {
  throw new ProtocolError("the data received is not a chronik-effect peer handshake")
}
const int = (value: unknown): number => (Number.isSafeInteger(value) ? (value as number) : malformed())
const text = (value: unknown): string =>
  typeof value === "string" && value.length <= MESSAGE_MAX ? value : malformed()
const bytes = (value: unknown): Uint8Array => (value instanceof Uint8Array ? Uint8Array.from(value) : malformed())
const flag = (value: unknown): boolean => (typeof value === "boolean" ? value : malformed())
const kindOf = (code: unknown): ConnectionKind =>
  (Object.keys(KIND_CODES) as Array<ConnectionKind>).find((kind) => KIND_CODES[kind] === code) ?? malformed()

const claimsOf = ([
  version,
  node,
  directoryId,
  clusterId,
  holdsMetadata,
  nonce,
  incarnation = null,
  founders = null
]: ReadonlyArray<unknown>): PeerClaims => {
  const random = bytes(nonce)
  if (random.length < NONCE_BYTES_MIN) malformed()
  return {
    version: int(version),
    node: int(node),
    directoryId: text(directoryId),
    clusterId: clusterId === null ? null : text(clusterId),
    holdsMetadata: flag(holdsMetadata),
    nonce: random,
    ...(incarnation === null ? {} : { incarnation: int(incarnation) }),
    ...(founders === null ? {} : { founders: Array.isArray(founders) ? founders.map(int) : malformed() })
  }
}

/** Decodes a handshake message. Throws a `ProtocolError` if the bytes are anything else. */
export const decodeHandshake = (encoded: Uint8Array): HandshakeMessage => {
  let fields: unknown
  try {
    fields = unpack(encoded)
  } catch {
    return malformed()
  }
  if (!Array.isArray(fields)) return malformed()
  const [tag, ...rest] = fields as ReadonlyArray<unknown>
  switch (tag) {
    case 1: {
      const wallMs = rest[2 + CLAIM_FIELDS]
      const claims = { ...claimsOf(rest.slice(2)), ...(wallMs === undefined ? {} : { wallMs: int(wallMs) }) }
      return { _tag: "Hello", kind: kindOf(rest[0]), to: int(rest[1]), claims }
    }
    case 2: {
      const next = rest[1 + CLAIM_FIELDS]
      const nextProof = next == null ? {} : { nextProof: bytes(next) }
      const revision = rest[2 + CLAIM_FIELDS]
      const claims = { ...claimsOf(rest.slice(1)), ...(revision === undefined ? {} : { revision: int(revision) }) }
      return { _tag: "Welcome", proof: bytes(rest[0]), claims, ...nextProof }
    }
    case 3:
      return { _tag: "Proof", proof: bytes(rest[0]), ...(rest[1] === undefined ? {} : { revision: int(rest[1]) }) }
    case 4:
      return { _tag: "Accepted" }
    case 5:
      return { _tag: "Refused", sentence: text(rest[0]) }
    default:
      return malformed()
  }
}

/** Returns the input to the keyed hash: the role of the proving node, and the claims of both nodes. */
export const proofInput = (prover: "caller" | "called", caller: PeerClaims, called: PeerClaims): Uint8Array =>
  pack([prover, ...packClaims(caller), ...packClaims(called)])

/**
 * Returns the reason to reject a peer, as a message for both nodes' logs, or undefined to accept it. Proofs are checked
 * separately.
 */
export const mismatchReason = (
  self: Omit<PeerClaims, "nonce">,
  peer: PeerClaims,
  /** The node id that the caller meant to reach, or undefined if this node is the caller. */
  intendedNode: number | undefined
): string | undefined => {
  if (peer.version !== self.version) {
    return (
      `Node ${peer.node} uses version ${peer.version} of the peer protocol, but node ${self.node} uses version ` +
      `${self.version}. Run compatible releases on all nodes.`
    )
  }
  if (intendedNode !== undefined && intendedNode !== self.node) {
    return (
      `Node ${peer.node} tried to reach node ${intendedNode} but reached node ${self.node}. Correct the address in its ` +
      `${flagText({ "--peer": `${intendedNode}@host:port` })}.`
    )
  }
  if (peer.node === self.node) {
    return (
      `Two nodes have the id ${self.node} (directories ${self.directoryId} and ${peer.directoryId}). Give each ` +
      "node its own --node-id."
    )
  }
  if (peer.clusterId !== null && self.clusterId !== null && peer.clusterId !== self.clusterId) {
    return (
      `Node ${peer.node} belongs to cluster ${peer.clusterId} and node ${self.node} to cluster ` +
      `${self.clusterId}. Check the --peer addresses, and that each node runs on its own data directory. If ` +
      "set, --cluster-id (CLUSTER_ID) must be the same on all nodes."
    )
  }
  return undefined
}

/** Returns the reason to reject a peer whose release is too old, as a message for both nodes' logs. */
export const revisionProblem = (
  self: Pick<PeerClaims, "node">,
  { node, revision = 0 }: Pick<PeerClaims, "node" | "revision">
): string | undefined =>
  revision < OLDEST_PEER_REVISION
    ? `Node ${node} runs a build before 0.2.0, which cannot be in one cluster with the release of node ${self.node}. ` +
      `Stop all nodes, and then start them all with the release of node ${self.node}.`
    : undefined

export const claimsWith = (self: Omit<PeerClaims, "nonce" | "version">, nonce: Uint8Array): PeerClaims => ({
  version: PEER_PROTOCOL_VERSION,
  revision: PEER_REVISION,
  ...self,
  nonce
})
