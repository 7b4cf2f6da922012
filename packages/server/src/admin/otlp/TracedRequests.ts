/**
 * Finds the Produce requests whose records carry a sampled `traceparent`. A request is exported once for each trace
 * that it carries, and so is a wait that follows its response.
 *
 * The search runs when a request completes, while its records are still in memory, and only if traces are exported.
 */
import type { Produced, Recorded, Recorder } from "../../observe/Recorder.ts"
import type { Partition } from "../../replication/Partition.ts"
import type { Partitions } from "../../replication/Partitions.ts"
import { SEARCHED_BYTES_MAX, visitTraceparents } from "../traces/Traceparent.ts"

/** The maximum number of such requests per export. */
export const TRACED_MAX = 1_000

export interface TracedRequest {
  readonly recorded: Recorded
  readonly traceparent: string
  /** The partition of the record with that header. */
  readonly partition: Partition
}

export interface TracedRequests {
  /** Returns the requests found since the last call. `overflowed` is true if there were more than `TRACED_MAX`. */
  readonly drain: () => { readonly found: ReadonlyArray<TracedRequest>; readonly overflowed: boolean }
  readonly stop: () => void
}

export const collectTracedRequests = (recorder: Recorder, partitions: Partitions["Service"]): TracedRequests => {
  let found: Array<TracedRequest> = []
  let overflowed = false
  const byRequest = new WeakMap<Recorded, ReadonlyArray<TracedRequest>>()
  const addWait = (waited: Recorded): void => {
    for (const request of byRequest.get(waited) ?? []) {
      overflowed = found.length === TRACED_MAX
      if (!overflowed) found.push({ ...request, recorded: recorder.last(1)[0]! })
    }
  }
  const search = (produced: Produced): void => {
    const budget = { bytes: SEARCHED_BYTES_MAX }
    const traceIds = new Set<string>()
    let recorded: Recorded | undefined
    for (const { name, topicId, partitionResponses } of produced) {
      for (const { index = -1, baseOffset = -1 } of partitionResponses) {
        if (overflowed || baseOffset < 0) continue
        const partition = name ? partitions.serving(name, index) : partitions.servingById(topicId!, index)
        if (typeof partition === "number") continue
        visitTraceparents(partition, baseOffset, budget, (traceparent, { traceId, sampled }) => {
          if (!sampled || traceIds.has(traceId)) return true
          overflowed = found.length === TRACED_MAX
          if (overflowed) return false
          traceIds.add(traceId)
          recorded ??= recorder.last(1)[0]!
          found.push({ recorded, traceparent, partition })
          return true
        })
      }
    }
    if (recorded !== undefined) byRequest.set(recorded, found.slice(-traceIds.size))
  }
  return {
    stop: recorder.listen((produced, waited) => {
      if (waited !== undefined) addWait(waited)
      if (produced !== undefined) search(produced)
    }),
    drain: () => {
      const taken = { found, overflowed }
      found = []
      overflowed = false
      return taken
    }
  }
}
