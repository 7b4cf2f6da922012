/**
 * Writes directly to the file descriptor of a plain TCP socket. This bypasses Node's stream, which creates a request
 * object, a callback and a tick for each write, even though the kernel almost always accepts the data immediately.
 *
 * To preserve order, a direct write happens only while the stream has nothing queued. Bytes that the kernel does not
 * accept go through the stream, which also detects and reports every error. The descriptor is not part of Node's API
 * and does not exist on Windows; without it, everything goes through the stream.
 */
import { writeSync } from "node:fs"
import type { Socket } from "node:net"

/**
 * Returns the socket's descriptor, or -1 if it must not be written to now. Never cache it: after a close, the number
 * belongs to another file.
 */
export const idleDescriptor = (socket: Socket & { readonly _handle?: { readonly fd?: number } | null }): number =>
  socket.writable && socket.writableLength === 0 ? (socket._handle?.fd ?? -1) : -1

/** Returns the number of bytes written. */
export const writeTo = (descriptor: number, bytes: Uint8Array, length = bytes.length): number => {
  if (descriptor < 0) return 0
  try {
    return writeSync(descriptor, bytes, 0, length)
  } catch {
    // The socket is full or broken. The stream waits if it is full, and reports the error if it is broken.
    return 0
  }
}
