/**
 * Ports for brokers that a test stops and restarts on the same port.
 *
 * The ports are below the ephemeral range, so that no outgoing connection takes the port of a broker that restarts.
 *
 * Test files run in parallel, and a port looks free to all of them while its broker is down. So the process that takes a port holds
 * the UDP port of the same number until it exits, which does not affect the broker.
 */
import { createSocket } from "node:dgram"
import { type EventEmitter, once } from "node:events"
import { createServer } from "node:net"

/** `TEST_PORTS=10700-10800` narrows the range. Its end is exclusive. */
const [first = 10_000, last = 20_000] = process.env.TEST_PORTS?.split("-").map(Number) ?? []
const RANGE = { first, last }
/** Spreads the ports at which processes start to search. */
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

/** Returns whether the port is free. If so, no other test gets it while this process runs. */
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
