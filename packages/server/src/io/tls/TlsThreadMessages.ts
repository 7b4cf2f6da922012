/** What the event loop and a TLS thread tell each other, besides the decrypted bytes of the connections. */
import type * as net from "node:net"
import type { ClientCertificates, TlsFiles } from "./TlsServer.ts"

/** The thread stops reading a connection once this many of its bytes have not been consumed on the event loop. */
export const READ_AHEAD_BYTES = 256 * 1024
/** The thread is given at most this many bytes of a connection that the kernel has not accepted yet. */
export const WRITE_AHEAD_BYTES = 1024 * 1024
/** Progress in either direction is reported in steps of at least this size, so that small requests cause no reports. */
export const REPORTED_BYTES_MIN = READ_AHEAD_BYTES / 4

export interface ThreadRings {
  readonly toThread: SharedArrayBuffer
  readonly fromThread: SharedArrayBuffer
}

/** Hands a connection to the thread. It is posted on its own, because it transfers the socket. */
export interface Adoption {
  readonly id: number
  readonly socket: net.Socket
  readonly files: TlsFiles
  readonly clients: ClientCertificates
}

export type ThreadCommand =
  | { readonly _tag: "Consumed"; readonly id: number; readonly bytes: number }
  | { readonly _tag: "EndWriting" | "Destroy"; readonly id: number }

export type SocketEvent =
  | { readonly _tag: "Secured"; readonly id: number; readonly subject: string | undefined }
  | { readonly _tag: "HandshakeFailed"; readonly id: number; readonly reason: string }
  /** The kernel has accepted this many more bytes. */
  | { readonly _tag: "Sent"; readonly id: number; readonly bytes: number }
  | { readonly _tag: "End" | "Close"; readonly id: number }

export type ThreadEvent = SocketEvent | { readonly _tag: "Warning"; readonly message: string }
