/**
 * The rule of trust for every port and every outgoing connection: a chain is trusted if any entry of the store verifies it.
 *
 * OpenSSL picks one issuer by name and tries no other, so an entry can hide another one with the same subject. If OpenSSL
 * rejects a chain, it is therefore asked again, with each entry that has signed a part of the chain as the only anchor.
 * This module only chooses those entries. Every verdict is OpenSSL's, and Node acts on it as usual: it checks the host
 * name, sets `authorized`, or closes the connection. A chain that OpenSSL accepts at once causes no further work.
 */
import type { X509Certificate } from "node:crypto"
import type { DetailedPeerCertificate, TLSSocket } from "node:tls"
import { rethrowAssertion } from "@chronik-effect/core/base/Assert.ts"
import { checkChain, type OwnEnd, verifierOf } from "./ChainCheck.ts"

/** OpenSSL's trust settings, appended to a certificate: trusted for TLS servers and TLS clients. */
export const TRUSTED_FOR_TLS: Buffer = Buffer.from("3016301406082b0601050507030106082b06010505070302", "hex")

/** Limits the work that a peer can cause. Java rejects a longer chain. */
const CHAIN_LENGTH_MAX = 10

interface TrustEntry {
  readonly certificate: X509Certificate
  readonly pem: string
  /** Whether the operator gave it trust settings, as `openssl x509 -addreject` does. */
  readonly hasOwnSettings: boolean
}

export interface TrustStore {
  readonly entries: ReadonlyArray<TrustEntry>
  /** Whether some of its CAs have signed each other. */
  readonly hasCycle: boolean
}

const parse = (certificate: string | Uint8Array): X509Certificate =>
  new (process.getBuiltinModule("node:crypto").X509Certificate)(certificate)

const formsCycle = (authorities: ReadonlyArray<X509Certificate>): boolean => {
  const issued = authorities.filter((one) => authorities.some((issuer) => one.checkIssued(issuer)))
  return issued.length > 0 && (issued.length === authorities.length || formsCycle(issued))
}

/** Reads PEM text. Throws if a certificate is corrupt. */
export const trustStoreOf = (text: string): TrustStore => {
  const blocks = text.matchAll(/^-----BEGIN [A-Z0-9 ]*CERTIFICATE-----([^-]*)-----END [^-]*-----/gm)
  const entries = Array.from(blocks, ([pem, body]): TrustEntry => {
    const certificate = parse(pem)
    const settings = Buffer.from(body!, "base64").subarray(certificate.raw.length)
    return { certificate, pem, hasOwnSettings: settings.length > 0 && !settings.equals(TRUSTED_FOR_TLS) }
  })
  const intermediates = entries.map(({ certificate }) => certificate).filter((one) => !one.checkIssued(one))
  return { entries, hasCycle: formsCycle(intermediates) }
}

/** Returns whether `issuer` has the right name and has made the signature. That alone is no reason for trust. */
const isSignedBy = (certificate: X509Certificate, issuer: X509Certificate): boolean =>
  certificate.checkIssued(issuer) && certificate.verify(issuer.publicKey)

/** Returns `leaf`, followed by the certificate of `pool` that has signed it, and so on. */
export const chainOf = (
  leaf: X509Certificate,
  pool: ReadonlyArray<X509Certificate>
): ReadonlyArray<X509Certificate> => {
  const rest = pool.filter(({ raw }) => !raw.equals(leaf.raw))
  const issuer = rest.find((one) => isSignedBy(leaf, one))
  return issuer === undefined ? [leaf] : [leaf, ...chainOf(issuer, rest)]
}

/**
 * Node follows the issuers on into the store, and would never return from a cycle, so such a store gets only the peer's
 * own certificate.
 */
const presentedChain = (socket: TLSSocket, { hasCycle }: TrustStore): ReadonlyArray<X509Certificate> => {
  const seen = new Set<Partial<DetailedPeerCertificate>>()
  let next: Partial<DetailedPeerCertificate> | undefined = socket.getPeerCertificate(!hasCycle)
  for (; next?.raw && !seen.has(next) && seen.size < CHAIN_LENGTH_MAX; next = next.issuerCertificate) seen.add(next)
  const [leaf, ...others] = Array.from(seen, ({ raw }) => parse(raw!))
  return leaf === undefined ? [] : chainOf(leaf, others)
}

/** Returns a store for each entry that could verify the chain. */
function* storesFor(chain: ReadonlyArray<X509Certificate>, entries: ReadonlyArray<TrustEntry>): Generator<string> {
  // An intermediate CA that the operator distrusts must stay distrusted, although its root verifies the chain.
  const restricted = entries.filter(
    ({ certificate, hasOwnSettings }) => hasOwnSettings && chain.some(({ raw }) => raw.equals(certificate.raw))
  )
  const storeOf = (anchor: string): string => [...restricted.map(({ pem }) => pem), anchor].join("\n")
  for (const { certificate, pem } of entries) {
    // The peer's own certificate goes without `TRUSTED_FOR_TLS`, which would override its purposes.
    if (chain[0]?.raw.equals(certificate.raw)) yield storeOf(certificate.toString())
    else if (chain.some((link) => isSignedBy(link, certificate))) yield storeOf(pem)
  }
}

export interface Trust extends OwnEnd {
  /** Called only if OpenSSL has rejected a chain. */
  readonly store: () => TrustStore
  /**
   * Called if a chain is trusted after all. It must prevent the resumption of the session, which holds OpenSSL's first
   * verdict and not the chain. A server needs none, because it resumes no sessions if it asks for certificates.
   */
  readonly preventResumption?: () => void
}

/** Returns null if an entry verifies the chain. Otherwise, prefers the error about an entry that has signed it. */
const bestVerdict = (socket: TLSSocket, trust: Trust, first: Error): Error | null => {
  let error = first
  try {
    const store = trust.store()
    // Node's client reads the whole chain of a server that it trusts, and would never return from a cycle.
    if (store.entries.length === 0 || (store.hasCycle && !trust.isServer)) return first
    const chain = presentedChain(socket, store)
    for (const candidate of storesFor(chain, store.entries)) {
      const verdict = checkChain(chain, candidate, trust)
      if (verdict === null) return null
      error = verdict ?? error
    }
  } catch (unreadable) {
    // Node cannot read a certificate or its key. The peer is rejected, and the caller reports OpenSSL's reason.
    rethrowAssertion(unreadable)
  }
  return error
}

/** Applies the rule to a socket whose handshake has not ended. */
export const trustAnyEntry = (socket: TLSSocket, trust: Trust): void => {
  // A client replaces its handle for each address that it tries, so wait for the end of the handshake.
  socket.prependOnceListener("secure", () => {
    const verifier = verifierOf(socket)
    if (verifier === undefined || socket.isSessionReused()) return
    const firstVerdict = verifier.verifyError.bind(verifier)
    verifier.verifyError = () => {
      const first = firstVerdict()
      if (!first) return first
      const verdict = bestVerdict(socket, trust, first)
      if (verdict === null) trust.preventResumption?.()
      return verdict
    }
  })
}

/** The CAs that a client trusts. Without `authorities`, they are Node's. */
export interface ClientTrust {
  /** The trusted CAs, as PEM. */
  readonly authorities?: string | undefined
  /** Whether Node's CAs are trusted in addition to `authorities`. */
  readonly keepsDefaults?: boolean | undefined
}

const defaultAuthorities = (): ReadonlyArray<string> =>
  process.getBuiltinModule("node:tls").getCACertificates("default")

/** Returns the option of `node:tls` that names the trusted CAs. */
export const caOptionOf = ({ authorities, keepsDefaults }: ClientTrust): { readonly ca?: string | Array<string> } =>
  authorities ? { ca: keepsDefaults ? [...defaultAuthorities(), authorities] : authorities } : {}

/**
 * Of Node's CAs, only those of NODE_EXTRA_CA_CERTS count as entries. An operating system also lists intermediate CAs
 * that are not meant as anchors.
 */
const parseClientStore = ({ authorities, keepsDefaults }: ClientTrust): TrustStore => {
  if (authorities && !keepsDefaults) return trustStoreOf(authorities)
  const extra = process.getBuiltinModule("node:tls").getCACertificates("extra")
  return trustStoreOf([authorities, ...extra.filter((pem) => defaultAuthorities().includes(pem))].join("\n"))
}

/** Every connection to a proxy with a private CA needs the store, and parsing a bundle blocks the event loop for about 20 ms. */
const clientStores = new WeakMap<ClientTrust, TrustStore>()
const clientStore = (trust: ClientTrust): TrustStore => clientStores.getOrInsertComputed(trust, parseClientStore)

/** Applies the rule to a new outgoing connection that was opened with `caOptionOf(trust)`. */
export const trustAsClient = (socket: TLSSocket, trust: ClientTrust): TLSSocket => {
  trustAnyEntry(socket, {
    isServer: false,
    store: () => clientStore(trust),
    // An HTTP agent stores the sessions that this event reports.
    preventResumption: () => socket.removeAllListeners("session")
  })
  return socket
}

/**
 * Applies the rule to an outgoing connection whose handshake has ended with `rejectUnauthorized: false`, and has resumed no session.
 * Returns null if the server is trusted to be `host`. Otherwise, the caller must close the connection without using it.
 */
export const verdictAfterHandshake = (socket: TLSSocket, host: string, trust: ClientTrust): Error | null => {
  if (socket.authorized) return null
  const first = Object.assign(new Error("The server's certificate is not trusted."), {
    code: socket.authorizationError
  })
  return (
    bestVerdict(socket, { isServer: false, store: () => clientStore(trust) }, first) ??
    process.getBuiltinModule("node:tls").checkServerIdentity(host, socket.getPeerCertificate()) ??
    null
  )
}
