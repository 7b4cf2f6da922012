/**
 * Writes to a plain TCP socket by its descriptor, past Node's stream: that makes a request object, a callback and a tick for each write,
 * though the kernel nearly always takes it at once.
 *
 * Only while the stream has nothing waiting, so the order stays. What the kernel does not take goes the stream's way, which also meets
 * and reports every error. The descriptor is not part of Node's API, and Windows has none: then everything goes that way.
 */
import { writeSync } from "node:fs"
import type { Socket } from "node:net"

/** -1 when it must not be written to now. Never kept: after a close the number is another file's. */
export const idleDescriptor = (socket: Socket & { readonly _handle?: { readonly fd?: number } | null }): number =>
  socket.writable && socket.writableLength === 0 ? (socket._handle?.fd ?? -1) : -1

/** Answers how many bytes were taken. */
export const writeTo = (descriptor: number, bytes: Uint8Array, length = bytes.length): number => {
  if (descriptor < 0) return 0
  try {
    return writeSync(descriptor, bytes, 0, length)
  } catch {
    // Full or broken: the stream waits for the one and reports the other.
    return 0
  }
}
