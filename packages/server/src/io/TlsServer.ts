/**
 * TLS around accepted sockets: what a listener shows to its clients, and what it wants to see of them.
 *
 * The files of certificate and key are looked at when somebody connects, at most once a second: a renewed certificate is shown to the next
 * client, and connections that stand notice nothing. One that cannot be used is told once, and the former one stays.
 *
 * Node's own TLS does the work; it is loaded where a listener needs it.
 */
import type * as net from "node:net"
import type { SecureContextOptions, TLSSocket } from "node:tls"
import { subjectOf } from "@chronik-effect/core/security/Subject.ts"
import { Data } from "effect"
import { type FeedEvents, feed, type NetSocket } from "./Net.ts"
import { runtime } from "./Runtime.ts"
import { codeOf, reasonOf } from "./Thrown.ts"

export type ClientCertificates = "none" | "requested" | "required"

/** Certificate, key and trusted authorities, as PEM. */
export interface TlsFiles extends Pick<SecureContextOptions, "minVersion" | "maxVersion" | "ciphers"> {
  readonly cert?: string | undefined
  readonly key?: string | undefined
  readonly ca?: string | undefined
}

export interface TlsSettings {
  /** Called again and again: the files may have changed. Throws what Node throws. */
  readonly read: () => TlsFiles
  /** When this value changes, `read` is called for the next connection without the usual delay. */
  readonly generation?: () => unknown
  /** Throws if `next` must not replace `current`. */
  readonly checkRenewal?: (current: TlsFiles, next: TlsFiles) => void
  readonly clients: ClientCertificates
  readonly warn: (sentence: string) => void
}

const GIVE_PEM = "Give its chain and its key as PEM, with ssl.key.password where the key is encrypted."

export class CertificateRefused extends Data.TaggedError("CertificateRefused")<{
  readonly reason: string
  readonly remedy?: string
}> {
  override get message() {
    return `The certificate of this node cannot be used: ${this.reason} ${this.remedy ?? GIVE_PEM}`
  }
}

/** Who is at the other end of a connection, as far as TLS knows. */
export interface TlsPeer {
  /** The subject of its certificate as Kafka writes it (`CN=alice,O=Shop`); undefined: it has shown none. */
  readonly subject: string | undefined
}

export interface TlsServer {
  /** For a listener of ours: `onSecured` of the events says when the handshake is over. */
  readonly secure: (socket: NetSocket) => NetSocket
  /** What is shown at the moment: the files where they can be used, else what they held before. */
  readonly settings: () => TlsFiles
  /** Throws if these files would not replace the current ones. */
  readonly check: (files: TlsFiles) => void
  /** For other servers: calls back with the secured socket, never when the handshake fails. */
  readonly wrap: (socket: net.Socket, secured: (socket: TLSSocket) => void) => void
}

const LOOK_MICROS = 1_000_000
const QUIET_MICROS = 1_000_000

type Outcome = (socket: TLSSocket | undefined, reason: string) => void

/** Throws `CertificateRefused`. */
export const makeTlsServer = ({ read, generation, checkRenewal, clients, warn }: TlsSettings): TlsServer => {
  const { createSecureContext, createServer } = process.getBuiltinModule("node:tls")
  const demands = { requestCert: clients !== "none", rejectUnauthorized: clients === "required" }
  let shown = createOrRefuse(read)
  const server = createOrRefuse(() => createServer({ ...shown, ...demands }))
  let seen = generation?.()
  let told = ""
  let lookedMicros = runtime.micros()
  const lookAgain = () => {
    const now = runtime.micros()
    if (now - lookedMicros < LOOK_MICROS && seen === generation?.()) return
    seen = generation?.()
    lookedMicros = now
    try {
      const fresh = read()
      if (JSON.stringify(fresh) === JSON.stringify(shown)) return
      checkRenewal?.(shown, fresh)
      server.setSecureContext(fresh)
      shown = fresh
      told = ""
    } catch (error) {
      const { reason } = refusalOf(error)
      // A file that is not there is looked for again and again.
      if (reason === told) return
      told = reason
      warn(`The certificate has changed and cannot be used; the former one is still shown: ${reason}`)
    }
  }
  /** By the address of the other end: Node does not say which socket a secured one was. */
  const pending = new Map<string, Outcome>()
  const addressOf = (socket: net.Socket) => `${socket.remoteAddress} ${socket.remotePort}`
  const settle = (socket: TLSSocket, refusal: string | undefined) => {
    const outcome = pending.get(addressOf(socket))
    pending.delete(addressOf(socket))
    if (outcome === undefined) socket.destroy()
    else outcome(refusal === undefined ? socket : undefined, refusal ?? "")
  }
  server.on("secureConnection", (socket) => settle(socket, isWrong(socket, clients) ? notTaken(socket) : undefined))
  server.on("tlsClientError", (error, socket) => settle(socket, sentenceOf(error)))
  server.on("tlsClientError", tellingRefusals(warn))
  const handshake = (socket: net.Socket, outcome: Outcome) => {
    lookAgain()
    const address = addressOf(socket)
    pending.set(address, outcome)
    socket.on("close", () => pending.delete(address))
    server.emit("connection", socket)
  }
  return {
    secure: (socket) => new SecuredSocket(socket, handshake),
    settings: () => {
      lookAgain()
      return shown
    },
    check: (files) => {
      checkRenewal?.(shown, files)
      createSecureContext(files)
    },
    wrap: (socket, secured) =>
      handshake(socket, (done) => {
        if (done !== undefined) secured(done)
      })
  }
}

const notTaken = (socket: TLSSocket): string => `its certificate is not taken: ${socket.authorizationError}`

/**
 * Where certificates are required Node itself closes the connection of a wrong one, without a word to the client, and only the socket
 * beneath still knows the address. One is told a second.
 */
const tellingRefusals = (warn: TlsSettings["warn"]) => {
  let quietUntilMicros = 0
  return (_error: Error, socket: TLSSocket & { readonly _parent?: net.Socket }): void => {
    if (!socket.authorizationError || runtime.micros() < quietUntilMicros) return
    quietUntilMicros = runtime.micros() + QUIET_MICROS
    warn(`A connection from ${socket._parent?.remoteAddress ?? "somewhere"} was closed: ${notTaken(socket)}.`)
  }
}

/** Shown where none had to be, and none of those that are trusted. */
const isWrong = (socket: TLSSocket, clients: ClientCertificates): boolean =>
  clients !== "none" && !socket.authorized && socket.getPeerX509Certificate() !== undefined

const createOrRefuse = <A>(make: () => A): A => {
  try {
    return make()
  } catch (error) {
    throw refusalOf(error)
  }
}

export const refusalOf = (error: unknown): CertificateRefused =>
  error instanceof CertificateRefused
    ? error
    : new CertificateRefused({ reason: `${reasonOf(error).replace(/\.$/, "")}.` })

/** What OpenSSL says of the usual mistakes. */
const sentenceOf = (error: Error): string => {
  switch (codeOf(error)) {
    case "ERR_SSL_WRONG_VERSION_NUMBER":
    case "ERR_SSL_PACKET_LENGTH_TOO_LONG":
    case "ERR_SSL_HTTP_REQUEST":
      return "it does not speak TLS, and this listener does: set the client's security.protocol to SSL or SASL_SSL (ssl: true)"
    case "ERR_SSL_PEER_DID_NOT_RETURN_A_CERTIFICATE":
      return "it has shown no certificate, and this listener wants one"
    case "ERR_SSL_TLSV1_ALERT_UNKNOWN_CA":
    case "ERR_SSL_SSLV3_ALERT_CERTIFICATE_UNKNOWN":
    case "ERR_SSL_SSLV3_ALERT_BAD_CERTIFICATE":
      return "it does not trust the certificate of this node: give the client the authority that has signed it"
    case "ECONNRESET":
      return ""
    default:
      return `the TLS handshake failed: ${reasonOf(error)}`
  }
}

/** Below it what is written counts as sent: it is copied, and TLS encrypts it in pieces anyway. */
const UNSENT_BYTES = 1024 * 1024

class SecuredSocket implements NetSocket {
  readonly remoteAddress: string
  readonly remotePort: number
  readonly #plain: NetSocket
  readonly #handshake: (socket: net.Socket, outcome: Outcome) => void
  #socket: TLSSocket | undefined
  #isPaused = false

  constructor(plain: NetSocket, handshake: (socket: net.Socket, outcome: Outcome) => void) {
    this.remoteAddress = plain.remoteAddress
    this.remotePort = plain.remotePort
    this.#plain = plain
    this.#handshake = handshake
  }

  get unsentBytes(): number {
    const bytes = this.#socket?.writableLength ?? 0
    return bytes < UNSENT_BYTES ? 0 : bytes
  }

  start(events: FeedEvents): void {
    const raw = this.#plain.detach()
    const ended = () => {
      if (this.#socket === undefined) events.onClose()
    }
    raw.on("error", () => {})
    raw.on("close", ended)
    const refuse = (reason: string) => {
      events.onInsecure?.(reason)
      raw.destroy()
    }
    this.#handshake(raw, (socket, reason) => {
      if (socket === undefined) return refuse(reason)
      const shown = socket.authorized ? socket.getPeerX509Certificate() : undefined
      const subject = shown && subjectOf(shown.raw)
      if (shown !== undefined && subject === undefined) return refuse("the subject of its certificate is not in DER")
      this.#socket = socket
      socket.on("error", () => {})
      socket.on("end", events.onEnd)
      socket.on("close", events.onClose)
      events.onSecured?.({ subject })
      if (!socket.destroyed) feed(socket, events)
      if (this.#isPaused) socket.pause()
    })
  }

  detach(): net.Socket {
    throw new Error("A secured socket stays what it is.")
  }

  write(bytes: Uint8Array): void {
    this.#socket?.write(bytes.slice())
  }

  writeAll(chunks: ReadonlyArray<Uint8Array>): void {
    const socket = this.#socket
    if (socket === undefined) return
    socket.cork()
    for (const chunk of chunks) socket.write(chunk.slice())
    socket.uncork()
  }

  whenSent(callback: () => void): void {
    this.#socket?.write(new Uint8Array(0), (error) => {
      if (error === undefined || error === null) callback()
    })
  }

  pauseReading(): void {
    this.#isPaused = true
    this.#socket?.pause()
  }

  resumeReading(): void {
    this.#isPaused = false
    this.#socket?.resume()
  }

  endWriting(): void {
    if (this.#socket === undefined) this.#plain.destroy()
    else this.#socket.end()
  }

  destroy(): void {
    if (this.#socket === undefined) this.#plain.destroy()
    else this.#socket.destroy()
  }
}
