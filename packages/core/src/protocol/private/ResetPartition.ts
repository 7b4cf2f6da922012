/** ResetPartition: restarts a partition whose replicas are all lost, or repairs its damaged only replica. */
import { changingApi } from "../codec/Api.ts"
import { bool, int16, int32, int64, message, string, type TypeOf } from "../codec/Descriptor.ts"
import { toController } from "../codec/Destination.ts"
import { ElectLeadersApi } from "../messages/43_ElectLeaders.ts"

export const ResetPartitionRequest = message(
  "ResetPartitionRequest",
  { versions: "0", flexible: "0+" },
  {
    topic: string("0+"),
    partition: int32("0+"),
    /** If false, the response only describes what would happen. */
    execute: bool("0+")
  }
)
export type ResetPartitionRequest = TypeOf<typeof ResetPartitionRequest>

export const ResetPartitionResponse = message(
  "ResetPartitionResponse",
  { versions: "0", flexible: "0+" },
  {
    throttleTimeMs: int32("0+"),
    errorCode: int16("0+"),
    /** Describes the data loss, or why the partition cannot be reset. Null if the partition was not examined. */
    description: string("0+", { nullable: true, default: null }),
    /** Whether the only replica is repaired instead, and keeps its intact records. */
    isRepair: bool("0+"),
    /** The offset at which the empty log restarts. -1 for a repair, or if an incomplete copy continues. */
    restartOffset: int64("0+", { default: -1 })
  }
)
export type ResetPartitionResponse = TypeOf<typeof ResetPartitionResponse>

export const ResetPartitionApi = {
  ...changingApi(30_003, "ResetPartition", ResetPartitionRequest, ResetPartitionResponse, { goesTo: toController }),
  reportedAs: ElectLeadersApi
}
