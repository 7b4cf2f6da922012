/**
 * How two nodes make sure, before anything else is said on a connection, that they belong together.
 *
 * Who connects says `Hello`; the other answers `Welcome` with its proof of the shared secret, gets the proof of the first one,
 * and says `Accepted`. Whatever does not fit ends in `Refused` with a sentence that both sides log. A proof is a keyed hash over
 * both nonces and all that was claimed, so that it fits one connection and one direction; the secret itself is never sent.
 *
 * A node that has not joined a cluster yet has no cluster id and fits any.
 *
 * Deliberately absent: encryption (put peers on a network of their own, or in a tunnel), sockets, the hash itself.
 */
import { pack, unpack } from "../metadata/CommandCodec.ts"
import { ProtocolError } from "../protocol/ProtocolError.ts"
import { PEER_PROTOCOL_VERSION } from "./PeerRpcs.ts"

/** What a connection carries: calls over `effect/rpc`, or the replicas' lane. */
export type LinkKind = "calls" | "replicas"

/** A connection in both directions to a service of the called node. Opened only to a node that claims `tunnels`. */
export type TunnelKind = "kafka" | "traces" | "refill"

export type ConnectionKind = LinkKind | TunnelKind

export interface PeerClaims {
  readonly version: number
  readonly node: number
  /** Of the disk behind the node. */
  readonly directoryId: string
  /** Null: not in a cluster yet. */
  readonly clusterId: string | null
  /** Its metadata log is not empty: a cluster that begins must not begin around it. */
  readonly holdsMetadata: boolean
  readonly nonce: Uint8Array
  /** Of this process (`metadata/Incarnation`). The first release did not say it, so it is no part of the proof. */
  readonly incarnation?: number | undefined
  /** The nodes that it waits for to begin a cluster, itself among them. No part of the proof either, for the same reason. */
  readonly founders?: ReadonlyArray<number> | undefined
  /** It accepts connections of a `TunnelKind`. Older releases do not say it; it is not part of the proof. */
  readonly tunnels?: boolean | undefined
}

export type HandshakeMessage =
  | { readonly _tag: "Hello"; readonly kind: ConnectionKind; readonly to: number; readonly claims: PeerClaims }
  | {
      readonly _tag: "Welcome"
      readonly claims: PeerClaims
      readonly proof: Uint8Array
      /** While the cluster changes its secret, `proof` is by the previous one and this is by the new one. Older releases ignore it. */
      readonly nextProof?: Uint8Array | undefined
    }
  | { readonly _tag: "Proof"; readonly proof: Uint8Array }
  | { readonly _tag: "Accepted" }
  | { readonly _tag: "Refused"; readonly sentence: string }

const KINDS: ReadonlyArray<ConnectionKind> = ["calls", "replicas", "kafka", "traces", "refill"]
/** Proven and unproven. In `Welcome`, `nextProof` follows them. */
const CLAIM_FIELDS = 9
const NONCE_BYTES_MIN = 16
const SENTENCE_MAX = 500

const packClaims = ({ version, node, directoryId, clusterId, holdsMetadata, nonce }: PeerClaims) => [
  version,
  node,
  directoryId,
  clusterId,
  holdsMetadata,
  nonce
]

const packUnproven = ({ incarnation, founders, tunnels }: PeerClaims) => [
  incarnation ?? null,
  founders ?? null,
  tunnels ?? null
]

export const encodeHandshake = (message: HandshakeMessage): Uint8Array => {
  switch (message._tag) {
    case "Hello":
      return pack([
        1,
        KINDS.indexOf(message.kind),
        message.to,
        ...packClaims(message.claims),
        ...packUnproven(message.claims)
      ])
    case "Welcome":
      return pack([
        2,
        message.proof,
        ...packClaims(message.claims),
        ...packUnproven(message.claims),
        message.nextProof ?? null
      ])
    case "Proof":
      return pack([3, message.proof])
    case "Accepted":
      return pack([4])
    case "Refused":
      return pack([5, message.sentence])
  }
}

const malformed = (): never => {
  throw new ProtocolError("what came is no handshake between nodes of chronik-effect")
}
const int = (value: unknown): number => (Number.isSafeInteger(value) ? (value as number) : malformed())
const text = (value: unknown): string =>
  typeof value === "string" && value.length <= SENTENCE_MAX ? value : malformed()
const bytes = (value: unknown): Uint8Array => (value instanceof Uint8Array ? Uint8Array.from(value) : malformed())
const flag = (value: unknown): boolean => (typeof value === "boolean" ? value : malformed())

const claimsOf = ([
  version,
  node,
  directoryId,
  clusterId,
  holdsMetadata,
  nonce,
  incarnation = null,
  founders = null,
  tunnels = null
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
    ...(founders === null ? {} : { founders: Array.isArray(founders) ? founders.map(int) : malformed() }),
    ...(tunnels === null ? {} : { tunnels: flag(tunnels) })
  }
}

/** Throws a `ProtocolError` for anything else. */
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
    case 1:
      return {
        _tag: "Hello",
        kind: KINDS[int(rest[0])] ?? malformed(),
        to: int(rest[1]),
        claims: claimsOf(rest.slice(2))
      }
    case 2: {
      const next = rest[1 + CLAIM_FIELDS]
      const nextProof = next == null ? {} : { nextProof: bytes(next) }
      return { _tag: "Welcome", proof: bytes(rest[0]), claims: claimsOf(rest.slice(1)), ...nextProof }
    }
    case 3:
      return { _tag: "Proof", proof: bytes(rest[0]) }
    case 4:
      return { _tag: "Accepted" }
    case 5:
      return { _tag: "Refused", sentence: text(rest[0]) }
    default:
      return malformed()
  }
}

/** What a proof is the keyed hash of: who proves it, to whom, and everything that both have claimed. */
export const proofInput = (prover: "caller" | "called", caller: PeerClaims, called: PeerClaims): Uint8Array =>
  pack([prover, ...packClaims(caller), ...packClaims(called)])

/** Why a node does not take this peer, as a sentence for both logs; undefined when it does. Proofs are looked at apart. */
export const misfit = (
  self: Omit<PeerClaims, "nonce">,
  peer: PeerClaims,
  /** Whom the caller meant to reach; undefined where this node is the caller. */
  meant: number | undefined
): string | undefined => {
  if (peer.version !== self.version) {
    return `Node ${peer.node} speaks version ${peer.version} of the peer protocol and node ${self.node} version ${self.version}: run releases that fit on all nodes.`
  }
  if (meant !== undefined && meant !== self.node) {
    return `Node ${peer.node} looked for node ${meant} and found node ${self.node}: correct the address in its --peer ${meant}@host:port.`
  }
  if (peer.node === self.node) {
    return `Two nodes call themselves node ${self.node} (directories ${self.directoryId} and ${peer.directoryId}): give each one a --node-id of its own.`
  }
  if (peer.clusterId !== null && self.clusterId !== null && peer.clusterId !== self.clusterId) {
    return `Node ${peer.node} belongs to cluster ${peer.clusterId} and node ${self.node} to cluster ${self.clusterId}: correct the --peer addresses, or give the node that is to join an empty data directory. A --cluster-id (CLUSTER_ID) must be the same on all nodes.`
  }
  return undefined
}

export const claimsWith = (self: Omit<PeerClaims, "nonce" | "version">, nonce: Uint8Array): PeerClaims => ({
  version: PEER_PROTOCOL_VERSION,
  ...self,
  nonce
})
