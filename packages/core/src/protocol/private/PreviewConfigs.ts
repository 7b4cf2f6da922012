/**
 * PreviewConfigs: asks a node what retention and compaction would do to its replicas after a change of configs, if no
 * record were written meanwhile. It changes nothing.
 */
import { readingApi } from "../codec/Api.ts"
import { array, bool, int8, int16, int32, int64, message, string, type TypeOf } from "../codec/Descriptor.ts"
import { toChosenBroker } from "../codec/Destination.ts"
import { DescribeConfigsApi } from "../messages/32_DescribeConfigs.ts"

/** A null value resets the config. */
const CONFIGS = array("0+", { name: string("0+"), value: string("0+", { nullable: true }) })

export const PreviewConfigsRequest = message(
  "PreviewConfigsRequest",
  { versions: "0", flexible: "0+" },
  {
    resourceType: int8("0+"),
    resourceName: string("0+"),
    configs: CONFIGS,
    replicas: array("0+", { topic: string("0+"), partition: int32("0+") }),
    /** The changes of further topics, if the resource is a topic. A node of 0.2.0 ignores them. */
    moreTopics: array("0+", { resourceName: string("0+"), configs: CONFIGS }, { tag: 0 })
  }
)
export type PreviewConfigsRequest = TypeOf<typeof PreviewConfigsRequest>

export const PreviewConfigsResponse = message(
  "PreviewConfigsResponse",
  { versions: "0", flexible: "0+" },
  {
    throttleTimeMs: int32("0+"),
    errorCode: int16("0+"),
    errorMessage: string("0+", { nullable: true, default: null }),
    /** The time from the change until retention acts on it. */
    undoMs: int64("0+"),
    /** The longest time until the cleaner looks at a log again. */
    cleanerBackoffMs: int64("0+"),
    /** In the order of the request. */
    replicas: array("0+", {
      errorCode: int16("0+"),
      /** The log's size, including its tier. */
      bytes: int64("0+"),
      /** The log's start once `undoMs` has passed. */
      expiredOffset: int64("0+"),
      /** The start of the active segment, which a new record makes young again. */
      activeOffset: int64("0+"),
      /** No record from this offset on expires by age. -1 if none is held. */
      heldOffset: int64("0+", { default: -1 }),
      /** The longest time until the next segment is deleted too. -1 if time alone does not delete it. */
      nextExpiryMs: int64("0+", { default: -1 }),
      /** Whether more would expire if the node trusted its clock. */
      isInDoubt: bool("0+"),
      /** The end of the part that the cleaner's next pass compacts. */
      compactedOffset: int64("0+")
    }),
    /** Whether the previews include the changes of `moreTopics`. */
    hasMoreTopics: bool("0+", { tag: 0 })
  }
)
export type PreviewConfigsResponse = TypeOf<typeof PreviewConfigsResponse>

export const PreviewConfigsApi = {
  ...readingApi(30_005, "PreviewConfigs", PreviewConfigsRequest, PreviewConfigsResponse, { goesTo: toChosenBroker }),
  reportedAs: DescribeConfigsApi
}
