/**
 * DescribeBacklogs: a group's coordinator asks a partition's leader what lies beyond an offset, and since when. The
 * fields are those of `LogFacts`. All times are by the coordinator's clock.
 */
import { readingApi } from "../codec/Api.ts"
import { array, bool, int16, int32, int64, message, string, type TypeOf } from "../codec/Descriptor.ts"
import { toLeaders } from "../codec/Destination.ts"
import { ListOffsetsApi } from "../messages/02_ListOffsets.ts"

const NONE = { default: -1 }

export const DescribeBacklogsRequest = message(
  "DescribeBacklogsRequest",
  { versions: "0", flexible: "0+" },
  {
    nowMs: int64("0+"),
    backlogs: array("0+", {
      topic: string("0+"),
      partition: int32("0+"),
      /** -1 without a commit. */
      offset: int64("0+"),
      /** The time whose end is wanted. */
      earlierMs: int64("0+"),
      /** Whether to read the log for the next record, if it has transactions. */
      searches: bool("0+")
    }),
    /** Whether the response should have each `earlierStart`, and `throttled`. A node of 0.2.0 ignores both. */
    includeStarts: bool("0+", { tag: 0 }),
    includeThrottled: bool("0+", { tag: 1 })
  }
)
export type DescribeBacklogsRequest = TypeOf<typeof DescribeBacklogsRequest>

export const DescribeBacklogsResponse = message(
  "DescribeBacklogsResponse",
  { versions: "0", flexible: "0+" },
  {
    throttleTimeMs: int32("0+"),
    errorCode: int16("0+"),
    /** In the order of the request. */
    backlogs: array("0+", {
      errorCode: int16("0+"),
      start: int64("0+"),
      stable: int64("0+"),
      end: int64("0+"),
      producerId: int64("0+", NONE),
      /** -1 if the node has reached its limit of reads. The remaining fields then mean nothing. */
      next: int64("0+", NONE),
      earlierEnd: int64("0+"),
      startMs: int64("0+"),
      nextMs: int64("0+"),
      stableMs: int64("0+"),
      lastMs: int64("0+"),
      leadsSinceMs: int64("0+"),
      endFetchedMs: int64("0+"),
      /** A start that the log had at `earlierMs`, and how long ago it moved there. */
      earlierStart: int64("0+", { tag: 0, ...NONE }),
      earlierStartAgeMs: int64("0+", { tag: 1 }),
      hasTransactions: bool("0+", { tag: 2 })
    }),
    /** The clients whose fetches this node has recently throttled, and whether those are all. */
    throttled: array("0+", { clientId: string("0+"), clientHost: string("0+"), quota: string("0+") }, { tag: 0 }),
    listsAllThrottled: bool("0+", { tag: 1 })
  }
)
export type DescribeBacklogsResponse = TypeOf<typeof DescribeBacklogsResponse>

export const DescribeBacklogsApi = {
  ...readingApi(30_008, "DescribeBacklogs", DescribeBacklogsRequest, DescribeBacklogsResponse, { goesTo: toLeaders }),
  reportedAs: ListOffsetsApi
}
