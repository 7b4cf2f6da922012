/**
 * Ports for brokers that a test starts, ends and starts again on the same one.
 *
 * They lie below those that systems take for outgoing connections: one of these may be in the way of a broker that comes back.
 *
 * Files of tests run side by side, and a port looks free to all of them until its broker listens, and whenever that is down. So the
 * process that takes a port holds the UDP port of the same number until it ends, which is in no broker's way.
 */
import { createSocket } from "node:dgram"
import { type EventEmitter, once } from "node:events"
import { createServer } from "node:net"

const RANGE = { first: 10_000, last: 20_000 }
/** Processes begin to look at different places. */
const STRIDE = 97

const listens = (socket: EventEmitter): Promise<boolean> =>
  once(socket, "listening").then(
    () => true,
    () => false
  )

export const isFree = async (port: number): Promise<boolean> => {
  const server = createServer().listen(port, "127.0.0.1")
  const free = await listens(server)
  server.close()
  return free
}

/** True: nothing listens there, and no test is given the port again while this process lives. */
export const takePort = async (port: number): Promise<boolean> => {
  const claim = createSocket("udp4").bind(port, "127.0.0.1").unref()
  const taken = (await listens(claim)) && (await isFree(port))
  if (!taken) claim.close()
  return taken
}

let next = RANGE.first + ((process.pid * STRIDE) % (RANGE.last - RANGE.first))

export const freePort = async (): Promise<number> => {
  for (let tried = RANGE.first; tried < RANGE.last; tried++) {
    const port = next
    next = port + 1 < RANGE.last ? port + 1 : RANGE.first
    if (await takePort(port)) return port
  }
  throw new Error(`none of the ports from ${RANGE.first} to ${RANGE.last - 1} is free`)
}
