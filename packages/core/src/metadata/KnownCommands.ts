/**
 * Which commands every node of a cluster understands. A node that is older than a command cannot apply it, and stops: so a command
 * of a later release is proposed only when all have registered with a release that knows it.
 *
 * What a node knows is told with its registration, as an entry among its endpoints that no client is sent to: older nodes keep
 * entries whose name they do not know.
 */
import type { SecurityCommand } from "./Command.ts"
import type { EndpointImage, MetadataImage } from "./MetadataImage.ts"

const LISTENER = "chronik-commands"

/** A command, or a new field of a command. `JointQuorum` is `PartitionOp.pending`. */
type Gated = SecurityCommand["_tag"] | "JointQuorum" | "ResetPartition"

/** Raised with each release that adds commands. The first release had no number. */
const LEVEL_OF: Readonly<Record<Gated, number>> = {
  CreateAcls: 1,
  DeleteAcls: 1,
  AlterScramCredentials: 1,
  PutDelegationToken: 1,
  RemoveDelegationTokens: 1,
  JointQuorum: 2,
  ResetPartition: 2
}

export const KNOWN_COMMANDS: EndpointImage = {
  listener: LISTENER,
  host: "",
  port: Math.max(...Object.values(LEVEL_OF)),
  securityProtocol: "PLAINTEXT"
}

/** The nodes that would stop if this were proposed, by id. */
export const nodesWithout = (image: MetadataImage, { _tag }: { readonly _tag: Gated }): ReadonlyArray<number> =>
  [...image.brokers.values()]
    .filter(({ endpoints }) => {
      const known = endpoints.find(({ listener }) => listener === LISTENER)
      return known === undefined || known.port < LEVEL_OF[_tag]
    })
    .map(({ nodeId }) => nodeId)
    .sort((a, b) => a - b)
