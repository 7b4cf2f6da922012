/**
 * A TCP connection that this process opens, as plain callbacks.
 *
 * The chunks handed to `data` are fresh memory of Node's: the receiver owns them. It deliberately knows no frames, no
 * retries and no Effect beyond the connect: what a broken connection means is the caller's matter.
 */
import * as net from "node:net"
import * as Context from "effect/Context"
import * as Data from "effect/Data"
import * as Effect from "effect/Effect"
import { idleDescriptor, writeTo } from "./DirectWrite.ts"
import type { NameCache } from "./NameCache.ts"

export class ConnectFailed extends Data.TaggedError("ConnectFailed")<{
  readonly host: string
  readonly port: number
  /** Code of the operating system (`ECONNREFUSED`), or `timeout`. */
  readonly code: string
}> {
  override get message(): string {
    return `No connection to ${this.host}:${this.port}: ${reasonOf(this.code)}`
  }
  /** Somebody is there, and TLS has failed. */
  get isAnswered(): boolean {
    return TLS_FAILURE.test(this.code)
  }
}

/** Codes of OpenSSL and of Node's own checks. */
const TLS_FAILURE = /^(ERR_(SSL|TLS)_|CERT_|CRL_|SELF_SIGNED_|DEPTH_ZERO_|UNABLE_TO_|INVALID_CA|HOSTNAME_MISMATCH)/

const reasonOf = (code: string): string => {
  switch (code) {
    case "ECONNREFUSED":
      return "nothing listens there."
    case "ENOTFOUND":
    case "EAI_AGAIN":
      return "the name cannot be resolved."
    case "SELF_SIGNED_CERT_IN_CHAIN":
    case "DEPTH_ZERO_SELF_SIGNED_CERT":
    case "UNABLE_TO_VERIFY_LEAF_SIGNATURE":
    case "UNABLE_TO_GET_ISSUER_CERT_LOCALLY":
    case "CERT_SIGNATURE_FAILURE":
      return "its certificate is of no authority that is trusted here."
    case "CERT_HAS_EXPIRED":
      return "its certificate has expired."
    case "ERR_TLS_CERT_ALTNAME_INVALID":
      return "its certificate is for another name."
    case "ERR_SSL_WRONG_VERSION_NUMBER":
    case "ERR_SSL_PACKET_LENGTH_TOO_LONG":
      return "it does not speak TLS."
    case "timeout":
    case "ETIMEDOUT":
      return "no answer in time."
    default:
      return `${code}.`
  }
}

export interface ClientSocketHandlers {
  readonly data: (bytes: Uint8Array) => void
  /** Once, when the connection is over for whatever reason; `reason` is a sentence fragment. */
  readonly closed: (reason: string) => void
}

export interface ClientSocket {
  /**
   * Sends the parts as one write. They must not change until the kernel has them, which `sent` tells: once, also when the
   * connection broke before.
   */
  readonly write: (parts: ReadonlyArray<Uint8Array>, sent?: () => void) => void
  /** Bytes that wait in this process because the peer does not read. */
  readonly bufferedBytes: () => number
  readonly close: () => void
}

/** How a broker's certificate is judged, and what is shown to it. Texts are PEM. */
export interface ClientTls {
  /** Absent: those that Node knows. */
  readonly authorities?: string | undefined
  readonly cert?: string | undefined
  readonly key?: string | undefined
  /** Certificate and key as PKCS12. */
  readonly pfx?: Uint8Array | undefined
  readonly passphrase?: string | undefined
  /** The certificate may be one for another name. */
  readonly anyName?: boolean | undefined
}

export interface ConnectOptions {
  readonly tls?: ClientTls | undefined
  readonly host: string
  readonly port: number
  readonly timeoutMs: number
  /** Resolves `host`. With it, `timeoutMs` starts when the address is known. */
  readonly names?: NameCache | undefined
}

export type Connect = (
  options: ConnectOptions,
  handlers: ClientSocketHandlers
) => Effect.Effect<ClientSocket, ConnectFailed>

/** Opens a connection. The handlers are not called before this effect has completed. */
export const connectSocket: Connect = (options, handlers) =>
  Effect.flatMap(Addresses, (connect) => connect(options, handlers))

const connectHere: Connect = (options, handlers) =>
  Effect.callback((resume) => {
    const { host, port, timeoutMs, tls, names } = options
    const lookup = names !== undefined && net.isIP(host) === 0 ? lookupIn(names) : undefined
    const target = { host, port, ...(lookup === undefined ? {} : { lookup }) }
    const socket = tls === undefined ? net.connect({ ...target, noDelay: true }) : connectTls(target, tls)
    const fail = (code: string) => {
      socket.destroy()
      resume(Effect.fail(new ConnectFailed({ host, port, code })))
    }
    const startTimer = () => socket.setTimeout(timeoutMs, () => fail("timeout"))
    if (lookup === undefined) startTimer()
    else socket.once("lookup", startTimer)
    socket.once("error", (error: NodeJS.ErrnoException) => fail(error.code ?? error.message))
    socket.once(tls === undefined ? "connect" : "secureConnect", () => {
      socket.removeAllListeners("error")
      socket.setTimeout(0)
      resume(Effect.succeed(attach(socket, handlers, tls === undefined)))
    })
    return Effect.sync(() => socket.destroy())
  })

const lookupIn =
  (names: NameCache): net.LookupFunction =>
  (host, { all }, done) =>
    names.lookup(host, (error, addresses) =>
      all === true ? done(error, [...addresses]) : done(error, addresses[0]?.address ?? "", addresses[0]?.family)
    )

const connectTls = (target: net.TcpNetConnectOpts & { readonly host: string }, tls: ClientTls): net.Socket => {
  const { host } = target
  const { connect } = process.getBuiltinModule("node:tls")
  return connect({
    ...target,
    ...(net.isIP(host) === 0 ? { servername: host } : {}),
    ...(tls.authorities === undefined ? {} : { ca: tls.authorities }),
    ...(tls.cert === undefined ? {} : { cert: tls.cert, key: tls.key }),
    ...(tls.pfx === undefined ? {} : { pfx: Buffer.from(tls.pfx) }),
    ...(tls.passphrase === undefined ? {} : { passphrase: tls.passphrase }),
    ...(tls.anyName === true ? { checkServerIdentity: () => undefined } : {})
  }).setNoDelay(true)
}

/** Where addresses lead: what this machine reaches, unless a simulated network is put in its place. */
export const Addresses: Context.Reference<Connect> = Context.Reference("chronik/io/Addresses", {
  defaultValue: () => connectHere
})

/** Below it one copy costs less than the kernel's walk over several pieces. */
const JOINED_BYTES_MAX = 16 * 1024
const joined = new Uint8Array(JOINED_BYTES_MAX)

const attach = (socket: net.Socket, handlers: ClientSocketHandlers, isPlain: boolean): ClientSocket => {
  let reason = "the peer closed it"
  socket.on("error", (error: NodeJS.ErrnoException) => {
    reason = error.code ?? error.message
  })
  socket.on("close", () => handlers.closed(reason))
  socket.on("data", handlers.data)
  return {
    write: (parts, sent) => {
      if (socket.destroyed) return sent?.()
      let bytes = 0
      for (const part of parts) bytes += part.length
      if (bytes <= JOINED_BYTES_MAX) {
        let at = 0
        for (const part of parts) {
          joined.set(part, at)
          at += part.length
        }
        const taken = isPlain ? writeTo(idleDescriptor(socket), joined, bytes) : 0
        if (taken < bytes) socket.write(joined.slice(taken, bytes), sent)
        else sent?.()
        return
      }
      socket.cork()
      for (let i = 0; i < parts.length; i++) socket.write(parts[i]!, i === parts.length - 1 ? sent : undefined)
      socket.uncork()
    },
    bufferedBytes: () => socket.writableLength,
    close: () => {
      reason = "it was closed here"
      socket.destroy()
    }
  }
}
