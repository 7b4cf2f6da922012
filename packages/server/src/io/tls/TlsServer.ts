/**
 * TLS for accepted sockets: the certificate that a listener presents, and the client certificates that it requires.
 *
 * The certificate and key files are checked when a client connects, at most once per second. A renewed certificate is
 * presented to the next client, and existing connections are unaffected. An unusable certificate is reported once, and
 * the previous one stays in use.
 *
 * A port that asks for certificates resumes no sessions, because OpenSSL does not verify a resumed session again.
 *
 * Node's TLS module does the work, and is loaded only if a listener needs it.
 */

import type * as net from "node:net"
import type { SecureContextOptions, Server, TLSSocket } from "node:tls"
import { endSentence } from "@chronik-effect/core/text/Sentence.ts"
import { runtime } from "@chronik-effect/platform/runtime/Runtime.ts"
import { codeOf, reasonOf } from "@chronik-effect/platform/runtime/Thrown.ts"
import { Data } from "effect"
import type { NetSocket } from "../net/Net.ts"
import { type Accept, trustAnyEntryOf } from "./ClientTrust.ts"
import { type Outcome, SecuredSocket, trustedCertificateOf } from "./SecuredSocket.ts"

export type ClientCertificates = "optional" | "none" | "requested" | "required"

/** The certificate, key and trusted CAs, as PEM. */
export interface TlsFiles extends Pick<SecureContextOptions, "minVersion" | "maxVersion" | "ciphers"> {
  readonly cert?: string | undefined
  readonly key?: string | undefined
  readonly ca?: string | undefined
}

export interface TlsSettings {
  /** Reads the files. Called repeatedly, because they may change. Node's errors are passed on. */
  readonly read: () => TlsFiles
  /**
   * Returns a version of the settings. When it changes, `read` is called for the next connection without the usual
   * delay.
   */
  readonly generation?: () => unknown
  /** Throws if `next` must not replace `current`. */
  readonly checkRenewal?: (current: TlsFiles, next: TlsFiles) => void
  readonly clients: ClientCertificates
  readonly warn: (message: string) => void
  /** Called when the files become unusable, and not again until they were usable. */
  readonly onRejected?: (reason: string) => void
}

const PEM_REMEDY = "Provide the certificate chain and key as PEM, and set ssl.key.password if the key is encrypted."

export class CertificateRejected extends Data.TaggedError("CertificateRefused")<{
  readonly reason: string
  readonly remedy?: string
  /** Set if no certificate is configured, so that a front end can name its own option. */
  readonly isMissing?: boolean
}> {
  override get message() {
    return `The certificate of this node cannot be used: ${this.reason} ${this.remedy ?? PEM_REMEDY}`
  }
}

export interface TlsServer {
  /** Wraps a socket of a Kafka listener in TLS. The `onSecured` event reports the end of the handshake. */
  readonly secure: (socket: NetSocket) => NetSocket
  /** Like `secure`, but leaves a connection in plaintext unless it starts with a TLS handshake. */
  readonly secureIfOffered: (socket: NetSocket) => NetSocket
  /** Returns the certificate files in use: their current content if it is usable, or else their last usable content. */
  readonly settings: () => TlsFiles
  /** Returns why the files were unusable at their last check, if they were. */
  readonly rejection: () => string | undefined
  /** Throws if these files would be rejected as a replacement for the current ones. */
  readonly check: (files: TlsFiles) => void
  /**
   * Wraps a socket of a port other than a Kafka listener in TLS. Calls back with the TLS socket only if the handshake
   * succeeds.
   */
  readonly wrap: (socket: net.Socket, secured: (socket: TLSSocket) => void) => void
}

const RELOAD_CHECK_MICROS = 1_000_000
const QUIET_MICROS = 1_000_000

/** Creates a TLS server. Throws `CertificateRejected`. */
export const makeTlsServer = ({
  read,
  generation,
  checkRenewal,
  clients,
  warn,
  onRejected
}: TlsSettings): TlsServer => {
  const { createSecureContext, createServer } = process.getBuiltinModule("node:tls")
  const clientAuth = { requestCert: clients !== "none", rejectUnauthorized: clients === "required" }
  // Node keeps no session cache, so a session without a ticket cannot be resumed.
  const sessions =
    clients === "none" ? {} : { secureOptions: process.getBuiltinModule("node:crypto").constants.SSL_OP_NO_TICKET }
  let presented = createOrReject(read)
  const server = createOrReject(() => createServer({ ...presented, ...clientAuth, ...sessions }))
  const acceptWith = (files: TlsFiles): Accept => trustAnyEntryOf(server, clients === "none" ? {} : files)
  let accept = createOrReject(() => acceptWith(presented))
  let seen = generation?.()
  let rejection: string | undefined
  let checkedMicros = runtime.micros()
  const reloadIfChanged = () => {
    const now = runtime.micros()
    if (now - checkedMicros < RELOAD_CHECK_MICROS && seen === generation?.()) return
    seen = generation?.()
    checkedMicros = now
    try {
      const fresh = read()
      if (JSON.stringify(fresh) !== JSON.stringify(presented)) {
        checkRenewal?.(presented, fresh)
        server.setSecureContext({ ...fresh, ...sessions })
        presented = fresh
        accept = acceptWith(fresh)
      }
      rejection = undefined
    } catch (error) {
      const { reason } = rejectionOf(error)
      if (rejection === undefined) onRejected?.(reason)
      rejection = reason
    }
  }
  const startHandshake = makeHandshakes(server, (socket) => accept(socket), clients, warn)
  const handshake = (socket: net.Socket, outcome: Outcome) => {
    reloadIfChanged()
    startHandshake(socket, outcome)
  }
  return {
    secure: (socket) => new SecuredSocket(socket, handshake),
    secureIfOffered: (socket) => new SecuredSocket(socket, ifOffered(handshake)),
    settings: () => {
      reloadIfChanged()
      return presented
    },
    rejection: () => rejection,
    check: (files) => {
      checkRenewal?.(presented, files)
      createSecureContext(files)
    },
    wrap: (socket, secured) =>
      handshake(socket, (done) => {
        if (done === undefined) return
        // Read it now, before the client can renegotiate.
        trustedCertificateOf(done)
        secured(done)
      })
  }
}

/** Returns a function that passes a socket to the server, and reports the end of its handshake. */
const makeHandshakes = (server: Server, accept: Accept, clients: ClientCertificates, warn: TlsSettings["warn"]) => {
  /** Pending handshakes, keyed by remote address, because Node does not say which plain socket a TLS socket wraps. */
  const pending = new Map<string, Outcome>()
  const addressOf = (socket: net.Socket) => `${socket.remoteAddress} ${socket.remotePort}`
  const completeHandshake = (socket: TLSSocket, failure: string | undefined) => {
    const outcome = pending.get(addressOf(socket))
    pending.delete(addressOf(socket))
    if (outcome === undefined) socket.destroy()
    else outcome(failure === undefined ? socket : undefined, failure ?? "")
  }
  server.on("secureConnection", (socket) =>
    completeHandshake(socket, hasUntrustedCertificate(socket, clients) ? rejectionReason(socket) : undefined)
  )
  server.on("tlsClientError", (error, socket) => completeHandshake(socket, messageOf(error)))
  server.on("tlsClientError", logRejections(warn))
  return (socket: net.Socket, outcome: Outcome): void => {
    const address = addressOf(socket)
    pending.set(address, outcome)
    socket.on("close", () => pending.delete(address))
    accept(socket)
  }
}

/** The first byte of a TLS connection. A peer's first frame starts with 0, the high byte of its length. */
const TLS_HANDSHAKE = 0x16

const ifOffered =
  (handshake: (socket: net.Socket, outcome: Outcome) => void) =>
  (socket: net.Socket, outcome: Outcome<net.Socket>): void => {
    socket.once("data", (first: Buffer) => {
      socket.pause().unshift(first)
      if (first[0] === TLS_HANDSHAKE) handshake(socket, outcome)
      else outcome(socket.resume(), "")
    })
    socket.resume()
  }

const rejectionReason = (socket: TLSSocket): string => `its certificate was rejected: ${socket.authorizationError}`

/**
 * Logs rejected client certificates, at most once per second. If certificates are required, Node closes such a
 * connection without notifying the client, and only the underlying socket still knows the address.
 */
const logRejections = (warn: TlsSettings["warn"]) => {
  let quietUntilMicros = 0
  return (_error: Error, socket: TLSSocket & { readonly _parent?: net.Socket }): void => {
    if (!socket.authorizationError || runtime.micros() < quietUntilMicros) return
    quietUntilMicros = runtime.micros() + QUIET_MICROS
    warn(
      `A connection from ${socket._parent?.remoteAddress ?? "an unknown address"} was closed: ${rejectionReason(socket)}.`
    )
  }
}

/**
 * Returns whether the client presented an untrusted certificate, which only `optional` tolerates. The certificate is read
 * even then, because that clears OpenSSL's error from the failed verification, which would otherwise close the connection.
 */
const hasUntrustedCertificate = (socket: TLSSocket, clients: ClientCertificates): boolean =>
  clients !== "none" && !socket.authorized && socket.getPeerCertificate().raw !== undefined && clients !== "optional"

const createOrReject = <A>(make: () => A): A => {
  try {
    return make()
  } catch (error) {
    throw rejectionOf(error)
  }
}

export const rejectionOf = (error: unknown): CertificateRejected =>
  error instanceof CertificateRejected ? error : new CertificateRejected({ reason: endSentence(reasonOf(error)) })

/** Translates common OpenSSL errors into plain messages. */
const messageOf = (error: Error): string => {
  switch (codeOf(error)) {
    case "ERR_SSL_WRONG_VERSION_NUMBER":
    case "ERR_SSL_PACKET_LENGTH_TOO_LONG":
    case "ERR_SSL_HTTP_REQUEST":
      return (
        "it does not use TLS, but this listener requires it: set the client's security.protocol to SSL or " +
        "SASL_SSL (ssl: true)"
      )
    case "ERR_SSL_PEER_DID_NOT_RETURN_A_CERTIFICATE":
      return "it presented no certificate, but this listener requires one"
    case "ERR_SSL_TLSV1_ALERT_UNKNOWN_CA":
    case "ERR_SSL_SSLV3_ALERT_CERTIFICATE_UNKNOWN":
    case "ERR_SSL_SSLV3_ALERT_BAD_CERTIFICATE":
      return "it does not trust this node's certificate: configure the client with the CA that signed it"
    case "ECONNRESET":
      return ""
    default:
      return `the TLS handshake failed: ${reasonOf(error)}`
  }
}

/** Returns the CAs of NODE_EXTRA_CA_CERTS, which the node trusts when it calls a collector or an identity provider. */
export const extraAuthorities = (): string | undefined =>
  process.env.NODE_EXTRA_CA_CERTS
    ? process.getBuiltinModule("node:tls").getCACertificates?.("extra").join("\n")
    : undefined
