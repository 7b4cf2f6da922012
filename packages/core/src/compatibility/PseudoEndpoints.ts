/**
 * The encoding of a node's details below data format 18, which the releases 6c70fb8, 686dd80 and 4fcd69e need. Their
 * registration has only a list of endpoints, so each detail is a **pseudo-endpoint** after the Kafka listeners. A release
 * preserves the names that it does not know.
 *
 * No Kafka listener can have one of these names: listener names are uppercase, and `ADMIN` and `PEER` are reserved.
 */
import {
  DISK_PROBLEMS,
  type EndpointImage,
  type FormerDirectory,
  type NodeAddress,
  type NodeDetails,
  type Registration
} from "../model/Registration.ts"
import { isReservedListener, NAME } from "./ReservedListeners.ts"

type Described = NodeDetails & Pick<Registration, "endpoints">

/** Returns the Kafka listeners and the pseudo-endpoints, in the order in which the releases write them. */
export const toPseudoEndpoints = (node: Described): ReadonlyArray<EndpointImage> => {
  const all = [...node.endpoints]
  const add = (listener: string, { host = "", port = 0 }: Partial<NodeAddress> = {}): void => {
    all.push({ listener, host, port, securityProtocol: "PLAINTEXT" })
  }
  if (node.adminAddress !== undefined) add(NAME.adminAddress, node.adminAddress)
  if (node.runsRegistry) add(NAME.runsRegistry)
  if (node.peerAddress !== undefined) add(NAME.peerAddress, node.peerAddress)
  if (node.hasArchive) add(NAME.hasArchive)
  if (node.commandLevel !== undefined) add(NAME.commandLevel, { port: node.commandLevel })
  if (node.newestFormat !== undefined) add(NAME.newestFormat, { port: node.newestFormat })
  if (node.directoryKind !== undefined) add(NAME.directoryKind, { host: node.directoryKind })
  if (node.acceptedLoss?.length) add(NAME.acceptedLoss, { host: node.acceptedLoss.join(" ") })
  for (const { directoryId, incarnation, registeredAt, lastCopies } of node.formerDirectories ?? [])
    add(NAME.formerDirectories, { host: [directoryId, incarnation, registeredAt, ...lastCopies].join(" ") })
  if (node.diskProblem !== undefined) add(NAME.diskProblem, { host: node.diskProblem })
  return all
}

const wordsOf = ({ host }: EndpointImage): ReadonlyArray<string> => host.split(" ")

const addressOf = (endpoint: EndpointImage | undefined): NodeAddress | undefined =>
  endpoint && { host: endpoint.host, port: endpoint.port }

const formerDirectoryOf = (endpoint: EndpointImage): FormerDirectory => {
  const [directoryId = "", incarnation, registeredAt, ...logIds] = wordsOf(endpoint)
  return {
    directoryId,
    incarnation: Number(incarnation),
    registeredAt: Number(registeredAt),
    lastCopies: logIds.map(Number)
  }
}

/**
 * Separates the details from the Kafka listeners. It reads every list as the releases do, so that all nodes decide alike:
 * nothing is rejected, the first of two values counts, and an unknown name is a listener.
 */
export const fromPseudoEndpoints = (all: ReadonlyArray<EndpointImage>): Required<Described> => {
  const named = (name: string): ReadonlyArray<EndpointImage> => all.filter(({ listener }) => listener === name)
  const [kind] = named(NAME.directoryKind)
  return {
    endpoints: all.filter(({ listener }) => !isReservedListener(listener)),
    adminAddress: addressOf(named(NAME.adminAddress)[0]),
    peerAddress: addressOf(named(NAME.peerAddress)[0]),
    runsRegistry: named(NAME.runsRegistry).length > 0,
    hasArchive: named(NAME.hasArchive).length > 0,
    commandLevel: named(NAME.commandLevel)[0]?.port,
    newestFormat: named(NAME.newestFormat)[0]?.port,
    directoryKind: kind && (wordsOf(kind)[0] === "ephemeral" ? "ephemeral" : "durable"),
    acceptedLoss: named(NAME.acceptedLoss).flatMap(wordsOf),
    formerDirectories: named(NAME.formerDirectories).map(formerDirectoryOf),
    diskProblem: DISK_PROBLEMS.find((problem) => problem === named(NAME.diskProblem)[0]?.host)
  }
}
