/**
 * This node's side of the handshake, as caller and as called: what it claims, what it asks for, and why it refuses.
 */
import {
  type ConnectionKind,
  claimsWith,
  decodeHandshake,
  type HandshakeMessage,
  misfit,
  type PeerClaims,
  proofInput
} from "@chronik-effect/core/peer/Handshake.ts"
import { PEER_PROTOCOL_VERSION } from "@chronik-effect/core/peer/PeerRpcs.ts"
import { keyedHash, nonce, sameHash } from "../io/Secret.ts"
import type { PeerIdentity } from "./Peers.ts"

export interface Credentials {
  /** Read anew for each connection: a node learns its cluster while it runs. */
  readonly identity: () => PeerIdentity
  /** Undefined: peers that all listen on loopback need none. */
  readonly secret: Uint8Array | undefined
  /** Also accepted while the cluster changes its secret, one node at a time. */
  readonly previousSecret?: Uint8Array | "none" | undefined
}

/** The secrets that this node accepts, the previous one first. Undefined stands for no secret. */
const secretsOf = ({ secret, previousSecret }: Credentials): ReadonlyArray<Uint8Array | undefined> =>
  previousSecret === undefined ? [secret] : [previousSecret === "none" ? undefined : previousSecret, secret]

const NO_PROOF = new Uint8Array(0)

const proofOf = (
  secret: Uint8Array | undefined,
  prover: "caller" | "called",
  caller: PeerClaims,
  called: PeerClaims
) => (secret === undefined ? NO_PROOF : keyedHash(secret, proofInput(prover, caller, called)))

/** The sentence for a proof that is not the right one. */
const secretsDiffer = (self: PeerIdentity, peer: PeerClaims, has: boolean, peerHas: boolean): string => {
  const [one, other] = [`node ${self.node}`, `node ${peer.node}`]
  if (has === peerHas) {
    return `The cluster secrets of ${one} and ${other} differ: give all nodes the same --cluster-secret-file.`
  }
  return `Only ${has ? one : other} has a cluster secret: give ${has ? other : one} the same --cluster-secret-file. To add a secret to a running cluster, also pass --previous-cluster-secret-file none until every node has it.`
}

export type Step =
  | { readonly _tag: "Answer"; readonly message: HandshakeMessage }
  | { readonly _tag: "Done"; readonly peer: PeerIdentity; readonly answer: HandshakeMessage | undefined }
  /** `answer`: what the other side is told, unless the sentence is its own. */
  | { readonly _tag: "Refused"; readonly sentence: string; readonly answer: HandshakeMessage | undefined }

const refuse = (sentence: string): Step => ({ _tag: "Refused", sentence, answer: { _tag: "Refused", sentence } })
/** This node may have learned its cluster since it made its claims, which fitted any. */
const done = (credentials: Credentials, peer: PeerClaims, answer: HandshakeMessage | undefined): Step => {
  const sentence = misfit({ ...credentials.identity(), version: PEER_PROTOCOL_VERSION }, peer, undefined)
  return sentence === undefined ? { _tag: "Done", peer, answer } : refuse(sentence)
}

const OUT_OF_TURN = refuse("The handshake between the nodes came out of turn: is something else listening there?")

/** The side that opened the connection. */
export class Caller {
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

  /** Throws a `ProtocolError` on bytes that are no handshake. */
  receive(bytes: Uint8Array): Step {
    const message = decodeHandshake(bytes)
    const { secret } = this.#credentials
    if (message._tag === "Refused") return { _tag: "Refused", sentence: message.sentence, answer: undefined }
    if (message._tag === "Accepted" && this.#peer !== undefined) {
      return done(this.#credentials, this.#peer, undefined)
    }
    if (message._tag !== "Welcome" || this.#peer !== undefined) return OUT_OF_TURN
    const { claims, proof, nextProof = proof } = message
    const sentence = misfit({ ...this.#self, version: PEER_PROTOCOL_VERSION }, claims, undefined)
    if (sentence !== undefined) return refuse(sentence)
    const secrets = secretsOf(this.#credentials)
    const shared = secrets.findLastIndex((one) => {
      const expected = proofOf(one, "called", this.#claims, claims)
      return sameHash(proof, expected) || sameHash(nextProof, expected)
    })
    if (shared < 0) {
      return refuse(secretsDiffer(this.#self, claims, secret !== undefined, proof.length > 0))
    }
    this.#peer = claims
    const own = proofOf(secrets[shared], "caller", this.#claims, claims)
    return { _tag: "Answer", message: { _tag: "Proof", proof: own } }
  }
}

/** The side that was called. */
export class Called {
  readonly #credentials: Credentials
  readonly #self: PeerIdentity
  readonly #claims: PeerClaims
  #peer: PeerClaims | undefined
  /** What the connection is for, once `Hello` has come. */
  kind: ConnectionKind = "calls"

  constructor(credentials: Credentials) {
    this.#credentials = credentials
    this.#self = credentials.identity()
    this.#claims = { ...claimsWith(this.#self, nonce()), tunnels: true }
  }

  /** Throws a `ProtocolError` on bytes that are no handshake. */
  receive(bytes: Uint8Array): Step {
    const message = decodeHandshake(bytes)
    const { secret } = this.#credentials
    if (message._tag === "Refused") return { _tag: "Refused", sentence: message.sentence, answer: undefined }
    const secrets = secretsOf(this.#credentials)
    if (message._tag === "Hello" && this.#peer === undefined) {
      const { claims } = message
      const sentence = misfit({ ...this.#self, version: PEER_PROTOCOL_VERSION }, claims, message.to)
      if (sentence !== undefined) return refuse(sentence)
      this.#peer = claims
      this.kind = message.kind
      const [proof, nextProof] = secrets.map((one) => proofOf(one, "called", claims, this.#claims))
      return { _tag: "Answer", message: { _tag: "Welcome", claims: this.#claims, proof: proof!, nextProof } }
    }
    if (message._tag !== "Proof" || this.#peer === undefined) return OUT_OF_TURN
    const peer = this.#peer
    if (!secrets.some((one) => sameHash(message.proof, proofOf(one, "caller", peer, this.#claims)))) {
      return refuse(secretsDiffer(this.#self, this.#peer, secret !== undefined, message.proof.length > 0))
    }
    return done(this.#credentials, this.#peer, { _tag: "Accepted" })
  }
}
