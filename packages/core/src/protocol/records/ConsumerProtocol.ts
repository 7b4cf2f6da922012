/**
 * The subscription and assignment formats that consumers in a classic group (protocol type "consumer") embed in the
 * opaque bytes of JoinGroup and SyncGroup. Both start with an int16 version.
 *
 * - v1: the member's owned partitions (KIP-429). v2: the generation in which it got them (KIP-792).
 * - v3: the member's rack (KIP-881).
 *
 * Versions above 3 are read as v3, because newer versions only append fields. The broker reads these formats to show
 * the topics of members and to let classic members join consumer groups. It never computes the assignment for a classic
 * group.
 */
import { array, bytes, int32, message, string, type TypeOf } from "../codec/Descriptor.ts"

export const ConsumerProtocolSubscription = message(
  "ConsumerProtocolSubscription",
  { versions: "0-3", flexible: "none" },
  {
    topics: array("0+", "string"),
    userData: bytes("0+", { nullable: true, default: null }),
    ownedPartitions: array(
      "1+",
      {
        topic: string("1+", { mapKey: true }),
        partitions: array("1+", "int32")
      },
      { ignorable: true }
    ),
    generationId: int32("2+", { default: -1, ignorable: true }),
    rackId: string("3+", { nullable: true, default: null, ignorable: true })
  }
)
export type ConsumerProtocolSubscription = TypeOf<typeof ConsumerProtocolSubscription>

export const ConsumerProtocolAssignment = message(
  "ConsumerProtocolAssignment",
  { versions: "0-3", flexible: "none" },
  {
    assignedPartitions: array("0+", {
      topic: string("0+", { mapKey: true }),
      partitions: array("0+", "int32")
    }),
    userData: bytes("0+", { nullable: true, default: null })
  }
)
export type ConsumerProtocolAssignment = TypeOf<typeof ConsumerProtocolAssignment>
