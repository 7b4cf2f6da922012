/** Adapts the ends of simulated connections to the socket interfaces of `server/io/net/Net` and `platform/net/NetClient`. */

import type { ClientSocket, ClientSocketHandlers } from "@chronik-effect/platform/net/NetClient.ts"
import type { NetSocket, SocketEvents } from "@chronik-effect/server/io/net/Net.ts"
import type { End } from "./Tcp.ts"

const NOTHING = new Uint8Array(0)

const countRead = ({ process }: End, bytes: number): void => {
  process.sockets.reads++
  process.sockets.readBytes += bytes
}

/** Returns an accepted socket, which reads into its owner's buffer. */
export const acceptedSocket = (end: End, remoteAddress: string, remotePort: number): NetSocket => ({
  remoteAddress,
  remotePort,
  get unsentBytes() {
    return end.unsentBytes
  },
  detach: () => {
    throw new Error("Simulated sockets have no TLS.")
  },
  start: (events: SocketEvents) =>
    end.start({
      data: (bytes) => {
        const target = events.target()
        const taken = Math.min(target.length, bytes.length)
        countRead(end, taken)
        target.set(bytes.subarray(0, taken))
        return { taken, more: events.onRead(taken) }
      },
      ended: events.onEnd,
      closed: events.onClose
    }),
  write: (bytes) => {
    end.process.sockets.writes++
    end.write(bytes)
  },
  writeAll: (chunks) => {
    end.process.sockets.writes++
    for (const chunk of chunks) end.write(chunk)
  },
  whenSent: (callback) => end.write(NOTHING, () => (end.isOpen ? callback() : undefined)),
  pauseReading: () => end.pause(),
  resumeReading: () => end.resume(),
  endWriting: () => end.finish(),
  destroy: () => end.close("it was closed locally")
})

/** Returns an outgoing socket, which delivers received data in new buffers. */
export const openedSocket = (end: End, handlers: ClientSocketHandlers): ClientSocket => {
  end.start({
    data: (bytes) => {
      countRead(end, bytes.length)
      handlers.data(bytes)
      return { taken: bytes.length, more: true }
    },
    ended: () => {},
    closed: handlers.closed
  })
  return {
    write: (parts, sent) => {
      end.process.sockets.writes++
      parts.forEach((part, i) => void end.write(part, i === parts.length - 1 ? sent : undefined))
      if (parts.length === 0 && sent !== undefined) end.write(NOTHING, sent)
    },
    bufferedBytes: () => end.unsentBytes,
    close: () => end.close("it was closed locally")
  }
}
