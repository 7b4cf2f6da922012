/** Gives a page free ports in place of the default ports and the ports that it names. */
import { freePorts } from "../support/Ports.ts"

export type PortMap = ReadonlyMap<number, number>

/** The ports that the package itself names. */
export const DEFAULT_PORTS: ReadonlyArray<number> = [8081, 9092, 9093, 9094]
const NAMED = /(?:(?:localhost|\d\.\d+|\]|\/\/):|port"?[ =:]+"?)(\d{4,5})\b|\b([1-3]?9[0-8]9\d)\b/gi
const NODES = [0, 1, 2, 3, 4, 5, 6, 7]
/** `cluster dev` derives the Kafka, peer and admin ports of its nodes from one port. */
const CLUSTER = NODES.flatMap((node) => [node, node + 1_000, node + 2_000])

/** Leaves out round numbers, which outputs have for other reasons, and the default ports of `cluster dev`. */
const suits = (port: number): boolean => port % 100 > 0 && port % 100 < 80

async function findPorts(page: string): Promise<PortMap> {
  const named = Array.from(page.matchAll(NAMED), (match) => Number(match[1] ?? match[2]))
  const ports = new Map<number, number>()
  for (const port of [...DEFAULT_PORTS, ...named.sort((a, b) => a - b)]) {
    if (ports.has(port)) continue
    const isCluster = port === 9092 || new RegExp(`--kafka-port[ =]${port}`).test(page)
    const offsets = isCluster ? CLUSTER : port % 100 === 81 ? NODES : [0]
    const first = await freePorts(offsets, suits)
    for (const offset of offsets) if (!ports.has(port + offset)) ports.set(port + offset, first + offset)
  }
  return ports
}

let previous: Promise<PortMap> = Promise.resolve(new Map())

/** Searches take turns, because concurrent ones would take the ports next to each other's. */
export function portsFor(page: string): Promise<PortMap> {
  previous = previous.then(() => findPorts(page))
  return previous
}

/** Keeps the columns of a table aligned if a port gets shorter. */
export const replacePorts = (text: string, ports: PortMap): string =>
  text.replace(/\b[1-9]\d{3,4}\b(?=( {2})?)/g, (number, gap) =>
    String(ports.get(Number(number)) ?? number).padEnd(gap === undefined ? 0 : number.length)
  )
