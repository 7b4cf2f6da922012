/**
 * Sockets for the baseline servers. They read length-prefixed frames into a reused buffer, without allocating one per read.
 */
import { createServer, Socket } from "node:net"

/** Handles the frame `bytes[start, end)`, without its length prefix. The bytes are valid only during the call. */
export type FrameHandler = (bytes: Buffer, start: number, end: number) => void

const READ_BYTES = 256 * 1024

/** Returns the `onread` option of a socket that calls `handle` for each whole frame. */
export const frameReader = (handle: FrameHandler) => {
  let bytes = Buffer.allocUnsafeSlow(READ_BYTES)
  let length = 0
  const callback = (count: number): boolean => {
    length += count
    let start = 0
    while (length - start >= 4) {
      const end = start + 4 + bytes.readUInt32BE(start)
      if (end > length) break
      handle(bytes, start + 4, end)
      start = end
    }
    const needed = length - start >= 4 ? 4 + bytes.readUInt32BE(start) : 0
    const next = needed > bytes.length ? Buffer.allocUnsafeSlow(needed) : bytes
    if (start < length && (start > 0 || next !== bytes)) bytes.copy(next, 0, start, length)
    bytes = next
    length -= start
    return true
  }
  return { buffer: (): Buffer => (length === 0 ? bytes : bytes.subarray(length)), callback }
}

/** Listens on the loopback interface. `accept` is called once per connection. */
export const serve = (port: number, accept: (socket: () => Socket) => FrameHandler): void => {
  createServer({ pauseOnConnect: true }, (accepted) => {
    // Node has no `onread` option for accepted sockets, so the handle moves to a new socket that has one.
    const internals = accepted as unknown as { _handle: unknown }
    const options = { handle: internals._handle, onread: frameReader(accept(() => socket)) }
    internals._handle = null
    const socket: Socket = new Socket(options as object)
    // A load generator exits without reading its last responses, which resets the connection.
    socket.on("error", () => socket.destroy())
    socket.setNoDelay(true).resume()
  }).listen({ port, host: "127.0.0.1", backlog: 1_024 })
}
