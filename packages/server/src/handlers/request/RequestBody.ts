/**
 * Creates the reader for a request body, with a limit on the number of array elements.
 *
 * Each topic, partition, group or config in a request becomes one object, and another in the response. A frame of a few
 * MiB with a million elements would use 1 GB of memory and block the event loop for seconds. A request over the limit
 * is rejected before these objects are allocated. No response can express that error, so the connection is closed and
 * the reason is logged.
 */
import { Reader } from "@chronik-effect/core/protocol/codec/Reader.ts"
import type { Request } from "../../network/RequestHandler.ts"

/**
 * The maximum total number of elements in all arrays of a request. A consumer of 50,000 single-partition topics sends
 * 100,000.
 */
export const REQUEST_ELEMENTS_MAX = 131_072

export const bodyOf = ({ bytes, start, end }: Pick<Request, "bytes" | "start" | "end">): Reader =>
  new Reader(bytes, start, end, REQUEST_ELEMENTS_MAX)
