/**
 * The rule of trust for every port and every outgoing connection: a chain is trusted if any entry of the store verifies it.
 *
 * OpenSSL picks one issuer by name and tries no other, so an entry can hide another one with the same subject. If OpenSSL
 * rejects a chain, it is therefore asked again, with each entry that has signed a part of the chain as the only anchor.
 * This module only chooses those entries. Every verdict is OpenSSL's, and Node acts on it as usual: it checks the host
 * name, sets `authorized`, or closes the connection. A chain that OpenSSL accepts at once causes no further work.
 */
import type { X509Certificate } from "node:crypto"
import type { TLSSocket } from "node:tls"
import { rethrowAssertion } from "@chronik-effect/core/base/Assert.ts"
import { checkChain, type OwnEnd, verifierOf } from "./ChainCheck.ts"

/** OpenSSL's trust settings, appended to a certificate: trusted for TLS servers and TLS clients. */
export const TRUSTED_FOR_TLS: Buffer = Buffer.from("3016301406082b0601050507030106082b06010505070302", "hex")

/** Limits the work that a peer can cause. Java rejects a longer chain. */
const CHAIN_LENGTH_MAX = 10

export interface TrustEntry {
  readonly certificate: X509Certificate
  readonly pem: string
  /** Whether the operator gave it trust settings, as `openssl x509 -addreject` does. */
  readonly hasOwnSettings: boolean
}

/** Returns the certificates of PEM text. Throws if one is corrupt. */
export const trustEntriesOf = (text: string): ReadonlyArray<TrustEntry> =>
  Array.from(text.matchAll(/^-----BEGIN [A-Z0-9 ]*CERTIFICATE-----([^-]*)-----END [^-]*-----/gm), ([pem, body]) => {
    const certificate = new (process.getBuiltinModule("node:crypto").X509Certificate)(pem)
    const settings = Buffer.from(body!, "base64").subarray(certificate.raw.length)
    return { certificate, pem, hasOwnSettings: settings.length > 0 && !settings.equals(TRUSTED_FOR_TLS) }
  })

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

/** Avoids `getPeerCertificate(true)`, which never returns if two entries of the store have signed each other. */
const presentedChain = (socket: TLSSocket, { isServer }: OwnEnd): ReadonlyArray<X509Certificate> => {
  if (!isServer) {
    // Node 22 takes the certificates out of the socket below, and its host name check would find none.
    const leaf = socket.getPeerCertificate()
    Object.assign(socket, { getPeerCertificate: () => leaf })
  }
  const all: Array<X509Certificate> = []
  for (let next = socket.getPeerX509Certificate(); next && all.length < CHAIN_LENGTH_MAX; next = next.issuerCertificate)
    all.push(next)
  return all[0] === undefined ? [] : chainOf(all[0], all)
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
  readonly entries: () => ReadonlyArray<TrustEntry>
  /**
   * Called if a chain is trusted after all. It must prevent the resumption of the session, which holds OpenSSL's first
   * verdict and not the chain.
   */
  readonly preventResumption: () => void
}

/** Returns null if an entry verifies the chain. Otherwise, prefers the error about an entry that has signed it. */
const bestVerdict = (socket: TLSSocket, trust: Trust, first: Error): Error | null => {
  let error = first
  try {
    const chain = presentedChain(socket, trust)
    for (const store of storesFor(chain, trust.entries())) {
      const verdict = checkChain(chain, store, trust)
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
      if (verdict === null) trust.preventResumption()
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
const clientEntries = ({ authorities, keepsDefaults }: ClientTrust): ReadonlyArray<TrustEntry> => {
  if (authorities && !keepsDefaults) return trustEntriesOf(authorities)
  const extra = process.getBuiltinModule("node:tls").getCACertificates("extra")
  return trustEntriesOf([authorities, ...extra.filter((pem) => defaultAuthorities().includes(pem))].join("\n"))
}

/** Applies the rule to a new outgoing connection that was opened with `caOptionOf(trust)`. */
export const trustAsClient = (socket: TLSSocket, trust: ClientTrust): TLSSocket => {
  trustAnyEntry(socket, {
    isServer: false,
    entries: () => clientEntries(trust),
    // An HTTP agent stores the sessions that this event reports.
    preventResumption: () => socket.removeAllListeners("session")
  })
  return socket
}
