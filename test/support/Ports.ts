/**
 * Ports for brokers that a test stops and restarts on the same port.
 *
 * The ports are below the ephemeral range, so that no outgoing connection takes the port of a broker that restarts.
 *
 * Test files run in parallel, and a port looks free to all of them while its broker is down. So the process that takes a port holds
 * the UDP port of the same number until it exits, which does not affect the broker.
 */
import { createSocket, type Socket } from "node:dgram"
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

/** Returns whether all the ports are free. If so, no other test gets them while this process runs. */
const takeAll = async (ports: ReadonlyArray<number>): Promise<boolean> => {
  const claims: Array<Socket> = []
  for (const port of ports) {
    claims.push(createSocket("udp4").bind(port, "127.0.0.1").unref())
    if ((await listens(claims.at(-1)!)) && (await isFree(port))) continue
    for (const claim of claims) claim.close()
    return false
  }
  return true
}

export const takePort = (port: number): Promise<boolean> => takeAll([port])

let next = RANGE.first + ((process.pid * STRIDE) % (RANGE.last - RANGE.first))

/** Takes the ports at these offsets from a port that `suits`, and returns that port. */
export const freePorts = async (
  offsets: ReadonlyArray<number>,
  suits = (_port: number): boolean => true
): Promise<number> => {
  for (let tried = RANGE.first; tried < RANGE.last; tried++) {
    const port = next
    next = port + 1 < RANGE.last ? port + 1 : RANGE.first
    if (suits(port) && (await takeAll(offsets.map((offset) => port + offset)))) return port
  }
  throw new Error(`none of the ports from ${RANGE.first} to ${RANGE.last - 1} is free`)
}

export const freePort = (): Promise<number> => freePorts([0])
