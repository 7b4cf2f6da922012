/** The ends of simulated connections as `io/Net` and `io/NetClient` describe sockets. */
import type { NetSocket, SocketEvents } from "@chronik-effect/server/io/Net.ts"
import type { ClientSocket, ClientSocketHandlers } from "@chronik-effect/server/io/NetClient.ts"
import type { End } from "./Tcp.ts"

const NOTHING = new Uint8Array(0)

/** A socket that was accepted: it reads into memory of its owner's. */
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
        target.set(bytes.subarray(0, taken))
        return { taken, more: events.onRead(taken) }
      },
      ended: events.onEnd,
      closed: events.onClose
    }),
  write: (bytes) => end.write(bytes),
  writeAll: (chunks) => {
    for (const chunk of chunks) end.write(chunk)
  },
  whenSent: (callback) => end.write(NOTHING, () => (end.isOpen ? callback() : undefined)),
  pauseReading: () => end.pause(),
  resumeReading: () => end.resume(),
  endWriting: () => end.finish(),
  destroy: () => end.close("it was closed locally")
})

/** A socket that this process opened: what comes is fresh memory. */
export const openedSocket = (end: End, handlers: ClientSocketHandlers): ClientSocket => {
  end.start({
    data: (bytes) => {
      handlers.data(bytes)
      return { taken: bytes.length, more: true }
    },
    ended: () => {},
    closed: handlers.closed
  })
  return {
    write: (parts, sent) => {
      parts.forEach((part, i) => void end.write(part, i === parts.length - 1 ? sent : undefined))
      if (parts.length === 0 && sent !== undefined) end.write(NOTHING, sent)
    },
    bufferedBytes: () => end.unsentBytes,
    close: () => end.close("it was closed locally")
  }
}
