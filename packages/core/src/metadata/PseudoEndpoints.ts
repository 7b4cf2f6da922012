/**
 * Reads a node's details from a registration that was stored below data format 18. It has only a list of endpoints, so
 * each detail is a **pseudo-endpoint** after the Kafka listeners.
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

const NAME = {
  adminAddress: "ADMIN",
  runsRegistry: "chronik-schema-registry",
  peerAddress: "PEER",
  hasArchive: "chronik-archive",
  commandLevel: "chronik-commands",
  newestFormat: "chronik-format",
  directoryKind: "chronik-directory",
  acceptedLoss: "chronik-accepted-loss",
  formerDirectories: "chronik-former-directory",
  diskProblem: "chronik-disk"
} as const

const NAMES: ReadonlyArray<string> = Object.values(NAME)

/** Returns whether a Kafka listener of this name would be mistaken for one of the node's details. */
export const isReservedListener = (name: string): boolean => NAMES.includes(name)

type Described = NodeDetails & Pick<Registration, "endpoints">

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
 * Separates the details from the Kafka listeners. It reads every list as its writers did, so that a replay decides alike:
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
