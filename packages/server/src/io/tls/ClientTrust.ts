/** Applies the rule of `platform/net/TrustStore.ts` to the clients of a `node:tls` server. */
import type * as net from "node:net"
import type { SecureContextOptions, Server, TLSSocket } from "node:tls"
import { verifierOf } from "@chronik-effect/platform/net/ChainCheck.ts"
import { trustAnyEntry, trustStoreOf } from "@chronik-effect/platform/net/TrustStore.ts"

/** Starts the handshake of a connection. */
export type Accept = (socket: net.Socket) => void

/**
 * Calls `use` with the TLS socket that `accept` creates. Node names it in no event before a client's certificate has
 * arrived, but adds its own listeners to it at once.
 */
const whileAccepting = (accept: () => void, use: (socket: TLSSocket) => void): void => {
  const { prototype } = process.getBuiltinModule("node:tls").TLSSocket
  const own = Object.getOwnPropertyDescriptor(prototype, "on")
  const on = prototype.on as (this: TLSSocket, ...args: Array<unknown>) => TLSSocket
  let created: TLSSocket | undefined
  function watch(this: TLSSocket, ...args: Array<unknown>): TLSSocket {
    created ??= this
    return on.apply(this, args)
  }
  Object.defineProperty(prototype, "on", { value: watch, configurable: true, writable: true })
  try {
    accept()
  } finally {
    if (own === undefined) Reflect.deleteProperty(prototype, "on")
    else Object.defineProperty(prototype, "on", own)
  }
  if (created !== undefined) use(created)
}

/**
 * OpenSSL keeps the error of a signature that it has checked against the wrong entry. If the rest of the handshake
 * comes in a later read, Node takes that error for fatal. The verdict on the chain does not depend on it, and a handshake
 * that has really failed stays failed.
 */
export const ignoreSignatureError = (socket: TLSSocket): void => {
  const handle = verifierOf(socket)
  const onerror = handle?.onerror
  if (handle === undefined || onerror === undefined) return
  const restore = (): void => {
    handle.onerror = onerror
  }
  socket.prependOnceListener("secure", restore)
  handle.onerror = (error) => {
    restore()
    if (error.library === undefined || error.library === "SSL routines") onerror.call(handle, error)
  }
}

/** `files` are the ones that the server uses now. It must not resume sessions. */
export const trustAnyEntryOf = (
  server: Server,
  files: Pick<SecureContextOptions, "cert" | "key" | "ciphers"> & { readonly ca?: string | undefined }
): Accept => {
  const accept: Accept = (socket) => void server.emit("connection", socket)
  server.removeAllListeners("keylog")
  const store = trustStoreOf(files.ca ?? "")
  // With a single CA, OpenSSL's first verdict is final.
  if (store.entries.length <= 1 && store.entries.every(({ certificate }) => certificate.ca)) return accept
  const apply = (socket: TLSSocket): void => trustAnyEntry(socket, { ...files, isServer: true, store: () => store })
  if (new Set(store.entries.map(({ certificate }) => certificate.subject)).size < store.entries.length)
    return (plain) =>
      whileAccepting(
        () => accept(plain),
        (socket) => {
          ignoreSignatureError(socket)
          apply(socket)
        }
      )
  const known = new WeakSet<TLSSocket>()
  // This event names a socket before Node acts on the verdict, and spares ordinary stores the change to a prototype.
  server.on("keylog", (_line, socket) => {
    if (!known.has(socket)) apply(socket)
    known.add(socket)
  })
  return accept
}
