/**
 * An outgoing TCP connection with a plain callback interface.
 *
 * Each chunk passed to `data` belongs to the receiver, unless `reuseFrames` is set. This module deliberately has no
 * framing, no retries, and no Effect after the connect: the caller decides how to handle a broken connection.
 */

import * as net from "node:net"
import { rethrowAssertion } from "@chronik-effect/core/base/Assert.ts"
import * as Context from "effect/Context"
import * as Data from "effect/Data"
import * as Effect from "effect/Effect"
import { reasonOf } from "../runtime/Thrown.ts"
import { idleDescriptor, writeTo } from "./DirectWrite.ts"
import type { NameCache } from "./NameCache.ts"
import { type ClientTrust, caOptionOf, trustAsClient } from "./TrustStore.ts"

export class ConnectFailed extends Data.TaggedError("ConnectFailed")<{
  readonly host: string
  readonly port: number
  /** The operating system's error code (`ECONNREFUSED`), or `timeout`. */
  readonly code: string
}> {
  override get message(): string {
    return `Cannot connect to ${this.host}:${this.port}: ${connectionProblem(this.code)}`
  }
  /** Whether the server was reached but TLS failed. */
  get isAnswered(): boolean {
    return TLS_FAILURE.test(this.code)
  }
}

/** Error codes from OpenSSL and from Node's own TLS checks. */
const TLS_FAILURE = /^(ERR_(SSL|TLS)_|CERT_|CRL_|SELF_SIGNED_|DEPTH_ZERO_|UNABLE_TO_|INVALID_CA|HOSTNAME_MISMATCH)/

/** Returns whether the code means that no trusted CA has signed the server's certificate. */
export const isUntrusted = (code: string): boolean =>
  [
    "SELF_SIGNED_CERT_IN_CHAIN",
    "DEPTH_ZERO_SELF_SIGNED_CERT",
    "UNABLE_TO_VERIFY_LEAF_SIGNATURE",
    "UNABLE_TO_GET_ISSUER_CERT_LOCALLY",
    "CERT_SIGNATURE_FAILURE"
  ].includes(code)

/** Explains a socket's error code, as the end of a sentence. */
export const connectionProblem = (code: string): string => {
  if (isUntrusted(code)) return "its certificate is not signed by a trusted CA."
  switch (code) {
    case "ECONNREFUSED":
      return "connection refused."
    case "ENOTFOUND":
    case "EAI_AGAIN":
      return "the hostname cannot be resolved."
    case "CERT_HAS_EXPIRED":
      return "its certificate has expired."
    case "ERR_TLS_CERT_ALTNAME_INVALID":
      return "its certificate is for a different hostname."
    case "ERR_SSL_WRONG_VERSION_NUMBER":
    case "ERR_SSL_PACKET_LENGTH_TOO_LONG":
      return "it does not use TLS."
    case "timeout":
    case "ETIMEDOUT":
      return "the connection timed out."
    default:
      return `${code}.`
  }
}

export interface ClientSocketHandlers {
  readonly data: (bytes: Uint8Array) => void
  /** Called once when the connection closes for any reason. `reason` is a sentence fragment. */
  readonly closed: (reason: string) => void
}

export interface ClientSocket {
  /**
   * Sends the parts as one write. They must not change until `sent` reports that the kernel has them. `sent` is called
   * once, even if the connection breaks first.
   */
  readonly write: (parts: ReadonlyArray<Uint8Array>, sent?: () => void) => void
  /** Returns the bytes buffered in this process because the peer is not reading. */
  readonly bufferedBytes: () => number
  readonly close: () => void
}

/**
 * How to verify the broker's certificate, and which client certificate to present. Certificates and keys are PEM.
 */
export interface ClientTls extends ClientTrust {
  readonly cert?: string | undefined
  readonly key?: string | undefined
  /** Certificate and key as PKCS12. */
  readonly pfx?: Uint8Array | undefined
  readonly passphrase?: string | undefined
  /** The name that the certificate must have. Defaults to the host. */
  readonly servername?: string | undefined
  /** Whether to skip hostname verification. */
  readonly anyName?: boolean | undefined
}

export interface ConnectOptions {
  readonly tls?: ClientTls | undefined
  readonly host: string
  readonly port: number
  readonly timeoutMs: number
  /** The cache that resolves `host`. If it is set, `timeoutMs` starts once the address is known. */
  readonly names?: NameCache | undefined
  /** Whether the next read may overwrite the chunk that was passed to `data`. */
  readonly reuseFrames?: boolean | undefined
}

export type Connect = (
  options: ConnectOptions,
  handlers: ClientSocketHandlers
) => Effect.Effect<ClientSocket, ConnectFailed>

/** Opens a connection. The handlers are not called before this effect has completed. */
export const connectSocket: Connect = (options, handlers) =>
  Effect.flatMap(Addresses, (connect) => connect(options, handlers))

const connectTcp: Connect = (options, handlers) =>
  Effect.callback((resume) => {
    const { host, port, timeoutMs, tls, names } = options
    const lookup = names !== undefined && net.isIP(host) === 0 ? lookupIn(names) : undefined
    const target = { host, port, ...(lookup === undefined ? {} : { lookup }) }
    const reading = options.reuseFrames === true ? { onread: intoOneBuffer(handlers) } : {}
    const socket = tls === undefined ? net.connect({ ...target, ...reading, noDelay: true }) : connectTls(target, tls)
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

const READ_BYTES = 64 * 1024

/** Bypasses Node's stream, which allocates a buffer and schedules a tick for each read. */
const intoOneBuffer = ({ data }: ClientSocketHandlers): net.OnReadOpts => {
  const buffer = new Uint8Array(READ_BYTES)
  let chunk = buffer
  const callback = (count: number): boolean => {
    if (chunk.length !== count) chunk = buffer.subarray(0, count)
    data(chunk)
    return true
  }
  return { buffer, callback }
}

const lookupIn =
  (names: NameCache): net.LookupFunction =>
  (host, { all }, done) =>
    names.lookup(host, (error, addresses) =>
      all === true ? done(error, [...addresses]) : done(error, addresses[0]?.address ?? "", addresses[0]?.family)
    )

const connectTls = (target: net.TcpNetConnectOpts & { readonly host: string }, tls: ClientTls): net.Socket => {
  const { host } = target
  const { connect } = process.getBuiltinModule("node:tls")
  const socket = connect({
    ...target,
    ...(net.isIP(host) === 0 ? { servername: host } : {}),
    ...tlsOptionsOf(tls)
  })
  return trustAsClient(socket, tls).setNoDelay(true)
}

/** Returns the options for `node:tls`. */
export const tlsOptionsOf = (tls: ClientTls) => ({
  ...caOptionOf(tls),
  ...(tls.cert === undefined ? {} : { cert: tls.cert, key: tls.key }),
  ...(tls.pfx === undefined ? {} : { pfx: Buffer.from(tls.pfx) }),
  ...(tls.passphrase === undefined ? {} : { passphrase: tls.passphrase }),
  ...(tls.servername === undefined ? {} : { servername: tls.servername }),
  ...(tls.anyName === true ? { checkServerIdentity: () => undefined } : {})
})

/** Returns why no connection can work with these settings. Node would throw, or would trust no certificate. */
export function tlsProblem(tls: ClientTls): string | undefined {
  if (tls.authorities !== undefined && !tls.authorities.includes("CERTIFICATE-----"))
    return "The trusted CAs contain no PEM certificate."
  if (net.isIP(tls.servername ?? "") !== 0) return "The server name must be a host name, not an IP address."
  try {
    process.getBuiltinModule("node:tls").createSecureContext(tlsOptionsOf(tls))
    return undefined
  } catch (error) {
    rethrowAssertion(error)
    const reason = reasonOf(error)
    if (/mismatch/.test(reason)) return "The client's key does not match its certificate."
    if (/mac verify/.test(reason) || (tls.key?.includes("ENCRYPTED") && !/no start line/.test(reason)))
      return "The passphrase of the client's key is missing or wrong."
    return `The client's certificate or key cannot be read (${reason}).`
  }
}

/** The function that opens connections. It uses this host's network, unless a simulated network replaces it. */
export const Addresses: Context.Reference<Connect> = Context.Reference("chronik/io/Addresses", {
  defaultValue: () => connectTcp
})

/** Whether connections use this host's network. */
export const usesHostNetwork: Effect.Effect<boolean> = Addresses.useSync((connect) => connect === connectTcp)

/** Below this size, one copy is cheaper than a vectored write. */
const JOINED_BYTES_MAX = 16 * 1024
const joinBuffer = new Uint8Array(JOINED_BYTES_MAX)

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
          joinBuffer.set(part, at)
          at += part.length
        }
        const writtenBytes = isPlain ? writeTo(idleDescriptor(socket), joinBuffer, bytes) : 0
        if (writtenBytes < bytes) socket.write(joinBuffer.slice(writtenBytes, bytes), sent)
        else sent?.()
        return
      }
      socket.cork()
      for (let i = 0; i < parts.length; i++) socket.write(parts[i]!, i === parts.length - 1 ? sent : undefined)
      socket.uncork()
    },
    bufferedBytes: () => socket.writableLength,
    close: () => {
      reason = "it was closed locally"
      socket.destroy()
    }
  }
}
