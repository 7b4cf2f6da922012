/**
 * The acknowledgement policy for metadata commands (`metadata.acks`): respond after the controller's own fsync, or once
 * a quorum has the command.
 *
 * Whatever the policy, a command is acknowledged early only if losing it is safe (rule 27). All other commands wait for
 * a quorum: a lost producer id block would be handed out twice, and a lost registration, fence, election or topic would
 * undo something that other nodes have already acted on.
 */
import { unreachable } from "../base/Assert.ts"
import { TIERED } from "../config/TierConfigs.ts"
import { IMPORT_SOURCE } from "../config/TopicConfig.ts"
import type { Command } from "./Command.ts"
import { MEMBERSHIP_CONFIG } from "./DesiredMembership.ts"
import { REPLICAS_CONFIG } from "./WantedReplicas.ts"

export type MetadataAcks = "quorum" | "leader"

export const acksOf = (command: Command, policy: MetadataAcks): MetadataAcks => {
  switch (command._tag) {
    case "AlterConfigs":
      // Node membership, replica counts, tiering and the end of an import are stored as configs, but must not be lost.
      return command.changes.some(({ name }) =>
        [MEMBERSHIP_CONFIG, REPLICAS_CONFIG, TIERED, IMPORT_SOURCE].includes(name)
      )
        ? "quorum"
        : policy
    case "AlterClientQuotas":
      return policy
    case "RegisterNode":
    case "FenceNode":
    case "UnregisterNode":
    case "CreateTopic":
    case "DeleteTopic":
    case "CreatePartitions":
    case "PartitionOps":
    case "ResetPartition":
    case "AllocateProducerIds":
    case "CreateAcls":
    case "DeleteAcls":
    case "AlterScramCredentials":
    case "PutDelegationToken":
    case "RemoveDelegationTokens":
    case "SetFeature":
    case "CompareAndSet":
    case "AdvanceTiers":
    case "RaiseFormat":
      return "quorum"
    default:
      return unreachable(command)
  }
}
