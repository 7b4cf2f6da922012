/**
 * Accepts waiting connections with accept4(2). Node accepts only one per listener and event-loop tick, and each new
 * client makes the ticks longer, so the wait of the last client would grow with the square of their number.
 */
import * as net from "node:net"
import { fromCLibrary } from "@chronik-effect/client/io/CLibrary.ts"

const SOCK_NONBLOCK = 0x800
const SOCK_CLOEXEC = 0x8_0000

const accept4 = fromCLibrary(
  (ffi) =>
    ffi.dlopen(null, { accept4: { arguments: ["i32", "pointer", "pointer", "i32"], return: "i32" } }).functions.accept4
)

/**
 * Returns the next waiting connection, paused. Returns undefined if there is none, or if the call is not available.
 * After an error, the connection keeps waiting, and Node's own next attempt reports that error.
 */
export const acceptNext = (
  server: net.Server & { readonly _handle?: { readonly fd?: number } | null }
): net.Socket | undefined => {
  const fd = Number(accept4()?.(server._handle?.fd ?? -1, 0n, 0n, SOCK_NONBLOCK | SOCK_CLOEXEC) ?? -1)
  if (fd < 0) return undefined
  // Node's own server passes `pauseOnCreate`, but its type declarations omit that option.
  const options = { fd, readable: true, writable: true, pauseOnCreate: true }
  return new net.Socket(options).setNoDelay(true).setKeepAlive(true)
}
