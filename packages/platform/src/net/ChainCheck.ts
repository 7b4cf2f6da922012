/**
 * Asks OpenSSL whether a store verifies a certificate chain. Node offers that check only as part of a handshake, so this
 * module plays the start of a TLS 1.2 handshake, up to the peer's `Certificate` message, to a socket in memory.
 *
 * The check does not show that the peer has the certificate's key, and ignores host names. The real handshake does both.
 */
import type { X509Certificate } from "node:crypto"
import type { Duplex } from "node:stream"
import type { SecureContextOptions, TLSSocket } from "node:tls"

/** Returns OpenSSL's error about the peer's chain, or null if the chain is trusted. */
export interface Verifier {
  verifyError: () => Error | null
  /** Gets the error that ends the connection. */
  onerror?: (error: Error & { readonly library?: string }) => void
}

/**
 * Returns the handle from which Node reads OpenSSL's verdict. Node does not document it. On a runtime that lacks it, no
 * chain is checked again, and so no additional chain is trusted.
 */
export const verifierOf = (socket: TLSSocket): Verifier | undefined => {
  const { _handle: handle } = socket as { readonly _handle?: Partial<Verifier> | null }
  return typeof handle?.verifyError === "function" ? (handle as Verifier) : undefined
}

/** Our end of the connection. A server needs its certificate and key to ask for a client's certificate. */
export interface OwnEnd extends Pick<SecureContextOptions, "cert" | "key" | "ciphers"> {
  readonly isServer: boolean
}

const hex = (digits: string): Buffer => Buffer.from(digits.replaceAll(" ", ""), "hex")

/** A TLS vector: the parts, after their length. */
const vector = (lengthBytes: number, ...parts: ReadonlyArray<Uint8Array>): Buffer => {
  const bytes = Buffer.concat([Buffer.alloc(lengthBytes), ...parts])
  bytes.writeUIntBE(bytes.length - lengthBytes, 0, lengthBytes)
  return bytes
}

const SUITES = "ECDHE-ECDSA-AES128-GCM-SHA256:ECDHE-RSA-AES128-GCM-SHA256"
const [ECDSA_SUITE, RSA_SUITE] = [hex("c02b"), hex("c02f")]
/** The version, a random value of zeros, no session id, and then the fields that differ (RFC 5246, 7.4.1). */
const hello = (type: string, ...fields: ReadonlyArray<Uint8Array>): Buffer =>
  Buffer.concat([hex(type), vector(3, hex("0303"), Buffer.alloc(32), vector(1), ...fields)])

const clientHello = (): Buffer => {
  const curves = vector(2, vector(2, hex("0017 0018 0019 001a 001b 001c")))
  const signatures = vector(2, vector(2, hex("0403 0503 0603 0804 0807 0808 0809 080a 080b")))
  const extensions = vector(2, hex("000a"), curves, hex("000d"), signatures)
  return hello("01", vector(2, ECDSA_SUITE, RSA_SUITE), vector(1, hex("00")), extensions)
}

const serverHello = ({ publicKey }: X509Certificate): Buffer => {
  const suite = publicKey.asymmetricKeyType?.startsWith("rsa") ? RSA_SUITE : ECDSA_SUITE
  const renegotiationInfo = hex("ff01 0001 00")
  return hello("02", suite, hex("00"), vector(2, renegotiationInfo))
}

const certificateMessage = (chain: ReadonlyArray<X509Certificate>): Buffer =>
  Buffer.concat([hex("0b"), vector(3, vector(3, ...chain.map(({ raw }) => vector(3, raw))))])

const RECORD_BYTES_MAX = 16 * 1024

function* recordsOf(message: Buffer): Generator<Buffer> {
  for (let at = 0; at < message.length; at += RECORD_BYTES_MAX)
    yield Buffer.concat([hex("16 0303"), vector(2, message.subarray(at, at + RECORD_BYTES_MAX))])
}

const openSocket = (wire: Duplex, store: string, { isServer, cert, key, ciphers }: OwnEnd): TLSSocket => {
  const tls = process.getBuiltinModule("node:tls")
  const secureContext = tls.createSecureContext({
    ...{ cert, key, ca: store, allowPartialTrustChain: true, minVersion: "TLSv1.2", maxVersion: "TLSv1.2" },
    // The real list is kept because it may set a security level, which limits the keys and digests of a chain.
    ciphers: `${SUITES}:${ciphers ?? tls.DEFAULT_CIPHERS}`
  })
  return isServer
    ? new tls.TLSSocket(wire, { secureContext, isServer, requestCert: true, rejectUnauthorized: false })
    : tls.connect({ socket: wire, secureContext })
}

/**
 * Returns null if `store` (PEM) verifies the peer's chain, OpenSSL's error if it does not, and undefined if OpenSSL gave
 * no verdict. Every certificate of `store` is a trust anchor.
 */
export const checkChain = (
  chain: ReadonlyArray<X509Certificate>,
  store: string,
  own: OwnEnd
): Error | null | undefined => {
  const leaf = chain[0]!
  const { Duplex } = process.getBuiltinModule("node:stream")
  const wire = new Duplex({ read: () => {}, write: (_bytes, _encoding, done) => done() })
  // The handshake never completes, so its errors say nothing about the chain.
  const socket = openSocket(wire, store, own).on("error", () => {})
  try {
    for (const message of [own.isServer ? clientHello() : serverHello(leaf), certificateMessage(chain)])
      for (const record of recordsOf(message)) wire.emit("data", record)
    // OpenSSL sets the peer's certificate only after it has verified the chain. Without one, `verifyError` reads the
    // cipher, and crashes the process if none was agreed.
    return socket.getPeerCertificate()?.raw?.equals(leaf.raw) ? verifierOf(socket)?.verifyError() : undefined
  } finally {
    socket.destroy()
  }
}
