/**
 * Both sides of the peer handshake: the identity that a node presents, the proof of the cluster secret, and the reasons
 * for a rejection.
 */

import {
  type ConnectionKind,
  claimsWith,
  decodeHandshake,
  type HandshakeMessage,
  mismatchReason,
  type PeerClaims,
  proofInput,
  revisionProblem
} from "@chronik-effect/core/peer/Handshake.ts"
import { OLDEST_PEER_REVISION, PEER_PROTOCOL_VERSION } from "@chronik-effect/core/peer/PeerRpcs.ts"
import { keyedHash, nonce, sameHash } from "@chronik-effect/platform/crypto/Secret.ts"
import type { PeerIdentity } from "./Peers.ts"

export interface Credentials {
  /** Called for each connection, because a node may learn its cluster id while it runs. */
  readonly identity: () => PeerIdentity
  /** The cluster secret. It may be undefined if all peers listen on loopback. */
  readonly secret: Uint8Array | undefined
  /** A second accepted secret, for changing the secret one node at a time. */
  readonly previousSecret?: Uint8Array | "none" | undefined
}

/** Returns the secrets that this node accepts, the previous secret first. Undefined stands for no secret. */
const secretsOf = ({ secret, previousSecret }: Credentials): ReadonlyArray<Uint8Array | undefined> =>
  previousSecret === undefined ? [secret] : [previousSecret === "none" ? undefined : previousSecret, secret]

const NO_PROOF = new Uint8Array(0)

const proofOf = (
  secret: Uint8Array | undefined,
  prover: "caller" | "called",
  caller: PeerClaims,
  called: PeerClaims
) => (secret === undefined ? NO_PROOF : keyedHash(secret, proofInput(prover, caller, called)))

/** Returns the error message for an invalid proof. */
const secretMismatchMessage = (self: PeerIdentity, peer: PeerClaims, has: boolean, peerHas: boolean): string => {
  const [one, other] = [`node ${self.node}`, `node ${peer.node}`]
  if (has === peerHas) {
    return `The cluster secrets of ${one} and ${other} differ: give all nodes the same --cluster-secret-file.`
  }
  return `Only ${has ? one : other} has a cluster secret: give ${has ? other : one} the same --cluster-secret-file. To add a secret to a running cluster, also pass --previous-cluster-secret-file none until every node has it.`
}

export type Step =
  | { readonly _tag: "Answer"; readonly message: HandshakeMessage }
  | { readonly _tag: "Done"; readonly peer: PeerIdentity; readonly answer: HandshakeMessage | undefined }
  /** `answer` is the message for the other side. It is undefined if the rejection came from that side. */
  | {
      readonly _tag: "Refused"
      readonly sentence: string
      readonly answer: HandshakeMessage | undefined
      /** The called peer, if its revision is the reason. */
      readonly outdated?: PeerIdentity
    }

const reject = (message: string): Extract<Step, { readonly _tag: "Refused" }> => ({
  _tag: "Refused",
  sentence: message,
  answer: { _tag: "Refused", sentence: message }
})
/**
 * Completes the handshake after checking the peer again. This node may have had no cluster id when the handshake
 * started, which matches any cluster, and may have learned its id since.
 */
const finishHandshake = (credentials: Credentials, peer: PeerClaims, response: HandshakeMessage | undefined): Step => {
  const message = mismatchReason({ ...credentials.identity(), version: PEER_PROTOCOL_VERSION }, peer, undefined)
  return message === undefined ? { _tag: "Done", peer, answer: response } : reject(message)
}

const UNEXPECTED_MESSAGE = reject(
  "Received an unexpected message during the peer handshake. Is another program using that port?"
)

/** The side that opened the connection. */
export class HandshakeInitiator {
  readonly #credentials: Credentials
  readonly #self: PeerIdentity
  readonly #claims: PeerClaims
  readonly #to: number
  #peer: PeerClaims | undefined

  constructor(credentials: Credentials, to: number) {
    this.#credentials = credentials
    this.#self = credentials.identity()
    this.#claims = claimsWith(this.#self, nonce())
    this.#to = to
  }

  hello(kind: ConnectionKind): HandshakeMessage {
    return { _tag: "Hello", kind, to: this.#to, claims: this.#claims }
  }

  /** Processes a handshake message. Throws a `ProtocolError` if the bytes are not a handshake message. */
  receive(bytes: Uint8Array): Step {
    const message = decodeHandshake(bytes)
    const { secret } = this.#credentials
    if (message._tag === "Refused") return { _tag: "Refused", sentence: message.sentence, answer: undefined }
    if (message._tag === "Accepted" && this.#peer !== undefined) {
      return finishHandshake(this.#credentials, this.#peer, undefined)
    }
    if (message._tag !== "Welcome" || this.#peer !== undefined) return UNEXPECTED_MESSAGE
    const { claims, proof, nextProof = proof } = message
    const text = mismatchReason({ ...this.#self, version: PEER_PROTOCOL_VERSION }, claims, undefined)
    if (text !== undefined) return reject(text)
    const secrets = secretsOf(this.#credentials)
    const shared = secrets.findLastIndex((one) => {
      const expected = proofOf(one, "called", this.#claims, claims)
      return sameHash(proof, expected) || sameHash(nextProof, expected)
    })
    if (shared < 0) {
      return reject(secretMismatchMessage(this.#self, claims, secret !== undefined, proof.length > 0))
    }
    const tooOld = revisionProblem(this.#credentials.identity(), claims)
    if (tooOld !== undefined) return { ...reject(tooOld), outdated: claims }
    this.#peer = claims
    const own = proofOf(secrets[shared], "caller", this.#claims, claims)
    return { _tag: "Answer", message: { _tag: "Proof", proof: own, revision: this.#claims.revision } }
  }
}

/** The side that accepted the connection. */
export class HandshakeAcceptor {
  readonly #credentials: Credentials
  readonly #self: PeerIdentity
  readonly #claims: PeerClaims
  #peer: PeerClaims | undefined
  /** The purpose of the connection. Valid once `Hello` has arrived. */
  kind: ConnectionKind = "calls"
  /** The node and the directory that the caller claims, which it has not proved. Valid once `Hello` has arrived. */
  caller = ""

  constructor(credentials: Credentials) {
    this.#credentials = credentials
    this.#self = credentials.identity()
    this.#claims = claimsWith(this.#self, nonce())
  }

  /** Processes a handshake message. Throws a `ProtocolError` if the bytes are not a handshake message. */
  receive(bytes: Uint8Array): Step {
    const message = decodeHandshake(bytes)
    const { secret } = this.#credentials
    if (message._tag === "Refused") return { _tag: "Refused", sentence: message.sentence, answer: undefined }
    const secrets = secretsOf(this.#credentials)
    if (message._tag === "Hello" && this.#peer === undefined) {
      const { claims } = message
      this.caller = `${claims.node}/${claims.directoryId}`
      const text = mismatchReason({ ...this.#self, version: PEER_PROTOCOL_VERSION }, claims, message.to)
      if (text !== undefined) return reject(text)
      this.#peer = claims
      this.kind = message.kind
      const [proof, nextProof] = secrets.map((one) => proofOf(one, "called", claims, this.#claims))
      return { _tag: "Answer", message: { _tag: "Welcome", claims: this.#claims, proof: proof!, nextProof } }
    }
    if (message._tag !== "Proof" || this.#peer === undefined) return UNEXPECTED_MESSAGE
    const peer = this.#peer
    if (!secrets.some((one) => sameHash(message.proof, proofOf(one, "caller", peer, this.#claims)))) {
      return reject(secretMismatchMessage(this.#self, this.#peer, secret !== undefined, message.proof.length > 0))
    }
    // A caller of revision 6 or below states none. `PeerLinks` learns which it is when it calls that node.
    const caller = { ...peer, revision: message.revision ?? OLDEST_PEER_REVISION }
    const tooOld = revisionProblem(this.#credentials.identity(), caller)
    return tooOld === undefined ? finishHandshake(this.#credentials, caller, { _tag: "Accepted" }) : reject(tooOld)
  }
}
