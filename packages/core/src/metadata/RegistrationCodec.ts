/**
 * The encoding of a registration, in `RegisterNode` and in snapshots: `nodeId, incarnation, directoryId, endpoints, rack,
 * details`. Version 1, which is only read, ends after `rack` and has the details as `PseudoEndpoints`.
 */

import {
  DIRECTORY_KINDS,
  DISK_PROBLEMS,
  type EndpointImage,
  type FormerDirectory,
  type NodeAddress,
  type NodeDetails,
  type Registration
} from "../model/Registration.ts"
import { fromPseudoEndpoints } from "./PseudoEndpoints.ts"
import type { Row } from "./Row.ts"

export const registrationFields = (node: Registration): ReadonlyArray<unknown> => [
  node.nodeId,
  node.incarnation,
  node.directoryId,
  node.endpoints.map(packEndpoint),
  node.rack,
  packDetails(node)
]

export const registrationOf = (row: Row, version: number): Registration => {
  const head = {
    nodeId: row.number(),
    incarnation: row.number(),
    directoryId: row.string(),
    endpoints: row.array(endpointOf),
    rack: row.nullable(() => row.string())
  }
  return { ...head, ...(version === 1 ? fromPseudoEndpoints(head.endpoints) : row.struct(detailsOf)) }
}

const packEndpoint = (one: EndpointImage): ReadonlyArray<unknown> => [
  one.listener,
  one.host,
  one.port,
  one.securityProtocol
]

const endpointOf = (row: Row): EndpointImage => ({
  listener: row.string(),
  host: row.string(),
  port: row.number(),
  securityProtocol: row.string()
})

const packDetails = (node: NodeDetails): ReadonlyArray<unknown> => [
  node.adminAddress && packAddress(node.adminAddress),
  node.peerAddress && packAddress(node.peerAddress),
  node.runsRegistry ?? false,
  node.hasArchive ?? false,
  node.commandLevel,
  node.newestFormat,
  node.directoryKind,
  node.acceptedLoss ?? [],
  node.formerDirectories?.map(packFormerDirectory) ?? [],
  node.diskProblem
]

const detailsOf = (row: Row): Required<NodeDetails> => ({
  adminAddress: row.optional(() => row.struct(addressOf)),
  peerAddress: row.optional(() => row.struct(addressOf)),
  runsRegistry: row.boolean(),
  hasArchive: row.boolean(),
  commandLevel: row.optional(() => row.number()),
  newestFormat: row.optional(() => row.number()),
  directoryKind: row.optional(() => row.oneOf(DIRECTORY_KINDS)),
  acceptedLoss: row.strings(),
  formerDirectories: row.array(formerDirectoryOf),
  diskProblem: row.optional(() => row.oneOf(DISK_PROBLEMS))
})

const packAddress = ({ host, port }: NodeAddress): ReadonlyArray<unknown> => [host, port]

const addressOf = (row: Row): NodeAddress => ({ host: row.string(), port: row.number() })

const packFormerDirectory = (one: FormerDirectory): ReadonlyArray<unknown> => [
  one.directoryId,
  one.incarnation,
  one.registeredAt,
  one.lastCopies
]

const formerDirectoryOf = (row: Row): FormerDirectory => ({
  directoryId: row.string(),
  incarnation: row.number(),
  registeredAt: row.number(),
  lastCopies: row.numbers()
})
